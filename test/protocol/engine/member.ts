import {
  type DeliveredEvent,
  Delivery,
  type GroupEvent,
  type Message,
  type StateEvent,
} from '../../../src/base/delivery.js'
import type { NetworkHandler, Ports } from '../../../src/base/ports.js'
import type { Endpoint, ExclusionReason } from '../../../src/base/types.js'
import type { EngineConfig } from '../../../src/protocol/contract/config.js'
import type { EngineEvent } from '../../../src/protocol/contract/events.js'
import { Engine, REFUSED } from '../../../src/protocol/engine/engine.js'
import { APPLICATION } from '../../../src/protocol/multicast/lane.js'
import { Driver } from '../../../src/runtime/driver.js'
import { randomId } from '../../../src/wire/bytes.js'
import { type Fate, SentMessages } from './sent-messages.js'

/** What happened to one incarnation of a member. */
export interface Entry {
  readonly incarnation: string
  readonly event: GroupEvent | EngineEvent | Fate | { readonly type: 'leave' }
}

export interface Datagram {
  /** null is the whole group. */
  readonly to: Endpoint | null
  readonly bytes: Uint8Array
}

interface Arrival {
  readonly bytes: Uint8Array
  readonly from: Endpoint
  readonly atMs: number
}

const NEVER = { atMs: Number.POSITIVE_INFINITY, fire: () => {} }
const encoder = new TextEncoder()

/**
 * A process with one member: the real driver and engine on ports that the harness serves, and an application that logs
 * its events and may stop reading for a while.
 */
export class Member {
  readonly group: string
  engine: Engine
  /** What the application saw: `view 2: a b`, `a: hello`, `a to me: hello`, `drain`, `packed`, `blocked window: b`. */
  readonly log: string[] = []
  /** Events in the order of the engine, before the application reads them, and the application's own commands. */
  readonly record: Entry[] = []
  /** Why the group excluded it, each time. */
  readonly exclusions: ExclusionReason[] = []
  /** Messages that the application has not read. */
  readonly unread: Delivery[] = []
  isReading = true
  /** Names of the members in the view. */
  view = ''
  /** Number of voters in the view. */
  voters = 0
  /** Number and lineage of the view. */
  viewKey = ''
  error: unknown
  isClosed = false
  isLeaving = false
  /** The process runs no turn before this time; its socket goes on receiving. */
  pausedUntilMs = 0
  /** How long the host was suspended so far. Its clock stood still meanwhile. */
  #suspendedMs = 0
  /** Turns in which the process had something to do, and probes that it sent. */
  turns = 0
  probes = 0
  readonly #config: EngineConfig
  readonly #driver: Driver
  readonly #sent = new SentMessages(fate => this.#note(fate))
  /** Messages that wait for the window. */
  #waiting: { readonly bytes: Uint8Array; readonly to: Member | null }[] = []
  #posted = 0
  #nowMs: number
  #handler!: NetworkHandler
  #inbox: Arrival[] = []
  readonly #refusals: Endpoint[] = []
  readonly #datagrams: Datagram[] = []
  readonly #probes: { readonly to: Endpoint; readonly bytes: Uint8Array }[] = []
  #deferred: (() => void)[] = []
  #timer = NEVER
  /** A deadline that had passed at the end of the last turn. */
  #overdueMs = Number.NaN

  constructor(config: EngineConfig, nowMs: number) {
    this.group = config.group
    this.#config = config
    this.#nowMs = nowMs
    this.engine = new Engine(config, randomId(config.random), nowMs)
    const sink = {
      onEvent: (event: EngineEvent) => this.#handle(event),
      onNetworkError: raise,
      onLogError: raise,
    }
    this.#driver = new Driver(this.engine, this.#ports(), sink, 0)
    this.#driver.start({ deliver: batch => this.#deliver(batch) })
  }

  /** Sends to the group, or to one member. Returns TAKEN, PENDING or REFUSED. */
  send(message: string | Uint8Array, to: Member | null = null, messageClass = 0): number {
    if (this.isClosed) return REFUSED
    const bytes = typeof message === 'string' ? encoder.encode(message) : message
    const receiver = to?.engine.self.incarnation ?? null
    const answer = this.#driver.submit(bytes, receiver, messageClass, APPLICATION)
    this.#sent.add(answer, bytes, messageClass, receiver, to?.engine.self.name, this.engine)
    // The engine must have a copy of its own.
    if (typeof message === 'string') bytes.fill(0)
    return answer
  }

  /** Sends numbered messages; those that the window refuses wait for it. */
  post(count = 1, length = 8, to: Member | null = null): void {
    for (let i = 0; i < count; i++) {
      const bytes = encoder.encode(`${this.#posted++}`.padEnd(length, '.')).subarray(0, length)
      this.#waiting.push({ bytes, to })
    }
    this.#pump()
  }

  /** Sends messages of 100 bytes until the window refuses one; returns how many it took. */
  fill(to: Member | null = null): number {
    let count = 0
    while (this.send(`filling ${count}`.padEnd(100, '.'), to) !== REFUSED) count++
    return count
  }

  leave(nowMs: number): void {
    this.#nowMs = nowMs
    this.isLeaving = true
    this.#note({ type: 'leave' })
    this.#driver.leave(() => this.#waiting.length > 0)
  }

  /** Continues alone, as a new lineage. */
  reform(nowMs: number): void {
    this.#nowMs = nowMs
    this.#driver.reform()
  }

  /** The application reads all unread messages, and continues to read. */
  read(): void {
    this.isReading = true
    for (const delivery of this.unread.splice(0)) this.#take(delivery)
  }

  /** Requests the reports of the other members. */
  survey(): void {
    this.#driver.survey()
  }

  arrive(bytes: Uint8Array, from: Endpoint, atMs = 0): void {
    this.#inbox.push({ bytes, from, atMs })
  }

  /** Stops the host together with its clock. The time of day goes on. */
  suspend(nowMs: number, ms: number): void {
    this.pausedUntilMs = nowMs + ms
    this.#suspendedMs += ms
    this.#timer = { ...this.#timer, atMs: this.#timer.atMs + ms }
  }

  /** The host at `endpoint` says that nobody listens there. */
  refuse(endpoint: Endpoint): void {
    this.#refusals.push(endpoint)
  }

  /** When this member has something to do. */
  get dueAtMs(): number {
    if (this.isClosed) return Number.POSITIVE_INFINITY
    let atMs = this.#deferred.length + this.#refusals.length > 0 ? 0 : this.#timer.atMs
    for (const arrival of this.#inbox) atMs = Math.min(atMs, arrival.atMs)
    return Math.max(atMs, this.pausedUntilMs)
  }

  /** One turn of the process's event loop. */
  turn(nowMs: number): void {
    if (this.dueAtMs > nowMs) return
    this.#nowMs = nowMs
    this.turns++
    const { atMs, fire } = this.#timer
    if (atMs <= nowMs) {
      this.#timer = NEVER
      fire()
    }
    const arrived = this.#inbox.filter(({ atMs }) => atMs <= nowMs).sort((a, b) => a.atMs - b.atMs)
    if (arrived.length > 0) this.#inbox = this.#inbox.filter(({ atMs }) => atMs > nowMs)
    for (const { bytes, from } of arrived) this.#handler.datagram(bytes, from, true)
    for (const endpoint of this.#refusals.splice(0)) this.#handler.refused(endpoint)
    // The second round carries out the application's reactions to the first.
    for (let round = 0; round < 2; round++) for (const act of this.#deferred.splice(0)) act()
    // An engine that ignores a deadline would wake for nothing, a thousand times a second.
    const deadlineMs = this.engine.deadlineMs + this.#suspendedMs
    if (deadlineMs === this.#overdueMs) throw new Error('the engine ignored a deadline that was due')
    this.#overdueMs = deadlineMs <= nowMs ? deadlineMs : Number.NaN
  }

  takeSent(): Datagram[] {
    return this.#datagrams.splice(0)
  }

  takeProbes(): { readonly to: Endpoint; readonly bytes: Uint8Array }[] {
    return this.#probes.splice(0)
  }

  #ports(): Ports {
    const { endpoint, packetBytes, receiveBufferBytes, random } = this.#config
    const send = (to: Endpoint | null, bytes: Uint8Array, offset: number, length: number) => {
      this.#datagrams.push({ to, bytes: bytes.slice(offset, offset + length) })
    }
    return {
      network: {
        endpoint,
        packetBytes,
        receiveBufferBytes,
        path: 'trains',
        start: handler => {
          this.#handler = handler
        },
        multicast: (bytes, offset, length) => send(null, bytes, offset, length),
        unicast: send,
        probe: (to, bytes) => {
          this.probes++
          this.#probes.push({ to, bytes })
        },
        reach: () => {},
        close: async () => {},
      },
      clock: {
        now: () => this.#nowMs - this.#suspendedMs,
        timeOfDay: () => this.#nowMs,
        defer: act => this.#deferred.push(act),
        arm: (atMs, fire) => {
          this.#timer = { atMs: atMs + this.#suspendedMs, fire }
        },
        disarm: () => {
          this.#timer = NEVER
        },
      },
      random: { next: random },
    }
  }

  #deliver(batch: readonly (DeliveredEvent | StateEvent)[]): void {
    this.#sent.settle(batch, this.engine.self.incarnation)
    for (const event of batch) {
      if (event instanceof Delivery) {
        for (const message of event.messages()) this.#note(message)
        if (this.isReading) this.#take(event)
        else this.unread.push(event)
        continue
      }
      if (event.type === 'state') continue
      this.#note(event)
      if (event.type === 'view') {
        const { id, lineage, members } = event.view
        this.voters = members.filter(({ voter }) => voter).length
        this.view = members.map(({ name }) => name).join(' ')
        this.viewKey = `${id} ${lineage}`
        this.log.push(`view ${id}: ${this.view}`)
      } else if (event.type === 'merged') {
        this.log.push(`merged ${event.won ? 'won' : 'lost'}`)
        if (!event.won) this.#loseView()
      }
    }
    this.#pump()
  }

  #handle(event: EngineEvent): void {
    this.#note(event)
    this.#sent.handle(event)
    if (event.type === 'drain' || event.type === 'packed') {
      this.log.push(event.type)
      this.#pump()
    } else if (event.type === 'blocked') this.log.push(`blocked ${event.reason}: ${event.waiting.join(' ')}`)
    else if (event.type === 'unblocked') this.log.push(`unblocked ${event.reason}`)
    else if (event.type === 'excluded') {
      this.log.push('excluded')
      this.exclusions.push(event.reason)
      this.#comeBack(event.reason)
    } else if (event.type === 'closed') {
      this.isClosed = true
      this.error = event.error
      this.log.push(event.error === undefined ? 'closed' : `closed ${event.error.code}`)
      void this.#driver.close()
    }
  }

  /** Excluded, the member begins another life. */
  #comeBack(reason: ExclusionReason): void {
    this.#loseView()
    this.engine = new Engine(
      this.#config,
      randomId(this.#config.random),
      this.#nowMs - this.#suspendedMs,
      this.engine.carriedOver,
    )
    this.#driver.restart(this.engine)
    if (this.isLeaving) this.#driver.leave(() => this.#waiting.length > 0)
    this.#note({ type: 'excluded', incarnation: this.engine.self.incarnation, reason })
  }

  #loseView(): void {
    this.view = ''
    this.viewKey = ''
    this.voters = 0
  }

  #pump(): void {
    const refusing = new Set<Member | null>()
    this.#waiting = this.#waiting.filter(({ bytes, to }) => {
      if (!refusing.has(to) && this.send(bytes, to) === REFUSED) refusing.add(to)
      return refusing.has(to)
    })
  }

  #note(event: Entry['event']): void {
    this.record.push({ incarnation: this.engine.self.incarnation, event })
  }

  #take(delivery: Delivery): void {
    for (const message of delivery.messages()) this.log.push(lineOf(message))
    this.#driver.consume(delivery)
  }
}

function lineOf(message: Message): string {
  const text = message.length > 60 ? `${message.length} bytes` : message.text()
  return `${message.from.name}${message.type === 'told' ? ' to me' : ''}: ${text}`
}

function raise(error: Error): never {
  throw error
}
