import type { EventEmitter } from 'node:events'
import type { GroupEvent } from '../../../src/base/delivery.js'
import type { GroupState } from '../../../src/base/types.js'
import type { Channel } from '../../../src/group/channel.js'
import type { Group } from '../../../src/group/group.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { Transactions } from '../../../src/recipes/transactions.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import {
  type ApiCall,
  type BackpressureHistory,
  type BackpressureMessage,
  failureOf,
  pathOf,
  type Reception,
} from './history.js'
import { isInDoubt, type Operations } from './operations.js'
import {
  type BackpressurePlan,
  type Flood,
  type ProtocolCall,
  type SlowReader,
  STREAMS,
  type StreamKind,
} from './plan.js'

export interface BackpressureStage {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly plan: BackpressurePlan
  readonly join: JoinOptions
  readonly history: BackpressureHistory
  readonly operations: Operations
  /** Resolves when the readers stop holding the senders back. */
  readonly relief: Promise<void>
}

type Envelope = Pick<Flood, 'stream' | 'messageBytes'> & Partial<Flood>

const PARTICIPANT = { prepare() {}, commit() {}, abort() {} }
/** A handler waits for the reader of its channel, so calls have their own. */
const CALLS = 'calls'
const SLOW_READ_MS = 150
/** The number of messages for which a reading loop makes a call. */
const LOOP_CALLS = 30
const OFFERED_BYTES = 1_000

/** One member, which uses the public API alone. */
export class Shop implements Application {
  readonly name: string
  readonly reception: Reception
  /** Resolves with whether the member has joined and has opened the map and the transactions. */
  readonly started: Promise<boolean>
  readonly #process: HostProcess
  readonly #stage: BackpressureStage
  /** The starters that stay. Calls name only these. */
  readonly #servers: readonly string[]
  #group!: Group
  #map!: ReplicatedMap<number>
  #transactions!: Transactions
  /** The group's messages before its first view come from the log. */
  #hasView = false

  constructor(process: HostProcess, stage: BackpressureStage, restoresSlowly: boolean) {
    const name = process.host
    const { starters, leaver } = stage.plan
    this.name = name
    this.#process = process
    this.#stage = stage
    this.#servers = starters.filter(starter => starter !== leaver)
    const isPermanent = this.#servers.includes(name)
    this.reception = {
      member: name,
      isPermanent,
      reads: [],
      applied: [],
      soleSinceMs: Infinity,
      unreadBytesMax: Infinity,
    }
    stage.history.receptions.push(this.reception)
    this.started = this.#start(restoresSlowly)
  }

  async #start(restoresSlowly: boolean): Promise<boolean> {
    const { plan, join, operations, relief } = this.#stage
    const { name } = this
    const state: GroupState = {
      snapshot: () => 'state',
      restore: async chunks => {
        if (restoresSlowly) await relief
        for await (const _ of chunks);
      },
    }
    // A snapshot follows the messages that its provider has yet to read.
    const waitsForReader = plan.hasState && (restoresSlowly || plan.readers.some(({ stream }) => stream === 'group'))
    const joined = await operations.run(name, 'join', { waitsForReader }, async () => {
      this.#group = await this.#process.join({ ...join, state: plan.hasState ? state : undefined })
      this.#listen()
    })
    return !joined.failure && !(await operations.run(name, 'open', {}, () => this.#open())).failure
  }

  onStopped(how: string): void {
    if (!this.#process.isLeaving) this.#onFailed(`its end: ${how}`)
  }

  leave(): Promise<ApiCall> {
    return this.#stage.operations.run(this.name, 'leave', {}, () => this.#process.leave())
  }

  async send(envelope: Envelope, isInLoop = false): Promise<ApiCall> {
    const { stream, to, order = 'fifo', safe } = envelope
    const { sim, operations } = this.#stage
    const { message, data } = this.#compose(envelope)
    const messenger = this.#messenger(stream)
    const operation = await operations.send(this.name, pathOf(this.name, to), isInLoop, () =>
      to === undefined ? messenger.send(data, { order, safe }) : messenger.tell(to, data),
    )
    if (operation.failure === undefined) message.acceptedMs = sim.nowMs
    message.isInDoubt = isInDoubt(operation)
    return operation
  }

  /** Offers up to this many bytes. Nothing waits afterwards, so this creates no backlog. */
  offer(stream: StreamKind, bytes: number): void {
    for (let left = bytes; left > 0; left -= OFFERED_BYTES) {
      const { message, data } = this.#compose({ stream, messageBytes: Math.min(left, OFFERED_BYTES) })
      if (!this.#messenger(stream).offer(data, { order: 'fifo' })) return
      message.acceptedMs = this.#stage.sim.nowMs
    }
  }

  call(kind: ProtocolCall, isInLoop = false): Promise<ApiCall> {
    const { random, plan, operations, history } = this.#stage
    const { name } = this
    const run = (paths: readonly string[], call: () => Promise<unknown>): Promise<ApiCall> =>
      operations.run(name, kind, { isInLoop, paths }, call)
    const own = pathOf(name)
    switch (kind) {
      case 'write': {
        const write = { writer: name, isConfirmed: false }
        const id = history.writes.push(write) - 1
        return run([own], async () => {
          await this.#map.set(name, id)
          write.isConfirmed = true
        })
      }
      // Members that can have a backlog do not share this lock, so nobody waits for a holder with one.
      case 'lock':
        return run([own], () => this.#hold(this.#maySend ? name : 'free', 1))
      case 'import':
        return run([own, ...plan.starters.map(holder => pathOf(holder))], () =>
          this.#hold('import', isInLoop ? 2 : random.pick([2, 10, 40])),
        )
      case 'call':
        return run([own, ...this.#servers.map(server => pathOf(server, name))], async () => {
          for (const { error } of await this.#group.channel(CALLS).call('price', { answer: 'all' }))
            if (error) throw error
        })
      case 'ask': {
        const to = random.pick(this.#servers.filter(server => server !== name))
        return run([pathOf(name, to), pathOf(to, name)], () => this.#group.ask(to, 'price'))
      }
      case 'transaction':
        return run([own], () => this.#transactions.transaction(Object.fromEntries(this.#servers.map(to => [to, 1]))))
    }
  }

  get #maySend(): boolean {
    const { floods, readers } = this.#stage.plan
    return (
      floods.some(({ from, to }) => from === this.name && to === undefined) ||
      readers.some(reader => reader.name === this.name && reader.style === 'loop' && reader.awaits.includes('send'))
    )
  }

  /** Makes writes under a lock, and does not await them. */
  #hold(name: string, writes: number): Promise<void> {
    const { history } = this.#stage
    return this.#process.release.lock(this.#group, name, () => {
      const seen = Object.fromEntries(this.#map)
      for (let i = 0; i < writes; i++) void this.call('write')
      history.tenures.push({ lock: name, holder: this.name, seen, writesBefore: history.writes.length })
    })
  }

  #listen(): void {
    const group = this.#group
    group.on('error', error => this.#onFailed(error))
    group.on('lost', () => this.#onFailed('lost messages'))
    group.signal.addEventListener('abort', () => this.#process.isLeaving || this.#onFailed('its exclusion'))
    group.on('request', request => request.reply('30 cents'))
    group.channel(CALLS).on('message', () => {})
    for (const stream of STREAMS) {
      const reader = this.#stage.plan.readers.find(reader => reader.name === this.name && reader.stream === stream)
      const emitter: EventEmitter = this.#messenger(stream)
      if (reader === undefined) {
        emitter.on('view', () => this.#onView(stream))
        for (const type of ['message', 'told']) emitter.on(type, event => this.#read(event, stream))
      } else this.#iterate(reader).catch(error => this.#onFailed(error))
    }
  }

  async #open(): Promise<void> {
    const group = this.#group
    const { release } = this.#process
    const { protocol } = this.#stage.plan
    const isServer = this.#servers.includes(this.name)
    this.#map = await release.ReplicatedMap.open<number>(group, 'prices')
    this.#map.on('change', (_, id) => this.reception.applied.push(id!))
    if (isServer) await group.channel(CALLS).answer(() => '30 cents')
    // No timeout ends a transaction that waits for a backlog.
    const options = { protocol, prepareMsMax: 600_000 }
    this.#transactions = await release.transactions(group, 'orders', isServer ? PARTICIPANT : null, options)
    await this.#transactions.waitFor(this.#servers)
  }

  async #iterate(reader: SlowReader): Promise<void> {
    const { sim, random, relief } = this.#stage
    const messenger = this.#messenger(reader.stream)
    let callsLeft = LOOP_CALLS
    if (reader.style === 'absent') await relief
    for await (const event of messenger) {
      if (event.type === 'view') this.#onView(reader.stream)
      if (!this.#read(event, reader.stream)) continue
      if (reader.style === 'stuck') await relief
      else if (reader.style === 'slow') await Promise.race([relief, sim.sleep(SLOW_READ_MS)])
      else if (reader.style === 'loop' && callsLeft-- > 0) {
        const kind = random.pick(reader.awaits)
        const reply = { stream: reader.stream, messageBytes: 3_000 }
        const { failure } = await (kind === 'send' ? this.send(reply, true) : this.call(kind, true))
        // Each further call could take five seconds to fail.
        if (failure !== undefined) callsLeft = 0
      }
    }
  }

  #onView(stream: StreamKind): void {
    this.#hasView ||= stream === 'group'
  }

  /** Returns whether the event is a message. */
  #read(event: GroupEvent, stream: StreamKind): boolean {
    if (event.type !== 'message' && event.type !== 'told') return false
    const isFromLog = stream === 'group' && event.type === 'message' && !this.#hasView
    this.reception.reads.push({ id: event.data.readUInt32LE(), atMs: this.#stage.sim.nowMs, isFromLog })
    return true
  }

  #compose({ stream, to, order = 'fifo', messageBytes: bytes }: Envelope): {
    message: BackpressureMessage
    data: Buffer
  } {
    const message = {
      route: `${pathOf(this.name, to)} on ${stream}, ${to === undefined ? order : 'told'}`,
      from: this.name,
      to,
      bytes,
    }
    const data = Buffer.alloc(bytes)
    data.writeUInt32LE(this.#stage.history.messages.push(message) - 1)
    return { message, data }
  }

  #messenger(stream: StreamKind): Group | Channel {
    return stream === 'group' ? this.#group : this.#group.channel(stream)
  }

  #onFailed(error: unknown): void {
    this.#stage.history.errors.push({ member: this.name, ...failureOf(error) })
  }
}
