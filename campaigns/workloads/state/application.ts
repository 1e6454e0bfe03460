import { pino } from 'pino'
import type { TuttiError } from '../../../src/base/errors.js'
import type { Order, View } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { Lease } from '../../../src/recipes/lock.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { Waiting } from '../../../src/runtime/wait-monitor.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { offerAt } from '../../cluster/faults.js'
import type { HostProcess } from '../../cluster/process.js'
import { RecordingApplication, type RecordingStage } from '../../cluster/recording-application.js'
import type { StateName, StateObservation, StateOperation, StateRecord } from './history.js'
import type { HostPlan, StatePlan } from './plan.js'

/** What the applications of one run share. */
export interface StateStage extends RecordingStage<StateObservation> {
  readonly sim: Simulation
  readonly plan: StatePlan
  /** Number of calls so far. */
  calls: number
}

/** A value of the map, or an element of the list. */
interface Value {
  readonly writes: readonly number[]
  readonly filler: string
}

const LIST = { initial: (): Value[] => [], apply: (list: Value[], value: Value): undefined => void list.push(value) }
const openList = (group: Group) => group.replicate('list', LIST)
const writesOf = (values: Iterable<Value>): number[] => [...values].flatMap(value => value.writes)

/** One process. It uses shared state through the public API, and records all that it sees. */
export class StateUser extends RecordingApplication<StateObservation, StateStage> {
  readonly host: HostPlan
  readonly #opening = new Set<StateName>()
  #map: ReplicatedMap<Value> | undefined
  #list: Awaited<ReturnType<typeof openList>> | undefined
  #sends = 0
  isLeader = false
  /** The latest report about a call that is still pending. */
  #waiting: Waiting | undefined

  constructor(process: HostProcess, host: HostPlan, stage: StateStage) {
    super(process, stage)
    this.host = host
    this.note({ type: 'start', role: host.isWitness ? 'witness' : 'member', servers: process.servers })
    this.#call('join', {}, async () => this.#onJoined(await process.join(this.#options())))
  }

  has(state: StateName): boolean {
    return (state === 'map' ? this.#map : this.#list) !== undefined
  }

  open(state: StateName): void {
    if (this.has(state) || this.#opening.has(state)) return
    this.#opening.add(state)
    this.#call('open', { state }, () =>
      (state === 'map' ? this.#openMap() : this.#openList()).finally(() => this.#opening.delete(state)),
    )
  }

  close(state: StateName): void {
    if (!this.has(state)) return
    this.note({ type: 'close', state })
    if (state === 'map') {
      this.#map!.close()
      this.#map = undefined
    } else {
      this.#list!.close()
      this.#list = undefined
    }
  }

  set(): void {
    const map = this.#map
    if (map) this.#call('set', { state: 'map' }, call => map.set(`key-${call}`, this.#value(call)))
  }

  add(key: string): void {
    const map = this.#map
    if (map) this.#call('add', { state: 'map', key }, call => map.add(key, this.#value(call)))
  }

  update(): void {
    const map = this.#map
    if (!map) return
    this.#call('update', { state: 'map' }, call => map.update('hot', old => this.#value(...(old?.writes ?? []), call)))
  }

  append(safe: boolean): void {
    const list = this.#list
    if (list)
      this.#call(safe ? 'append' : 'append-unsafe', { state: 'list' }, call => list.send(this.#value(call), { safe }))
  }

  /**
   * Sends a plain message for the message checkers, unless the logs take checkpoints, which would then need a `state`.
   */
  send(order: Order): void {
    if (this.stage.plan.checkpointBytes === undefined)
      offerAt(this.process, `${this.process.id} ${++this.#sends}`, { order })
  }

  runOnce(key: string): void {
    this.#call('runOnce', { key }, () => this.process.release.runOnce(this.process.group!, key))
  }

  lock(holdMs: number): void {
    const work = (lease: Lease) => this.#hold('lock', lease, this.process.sleep(holdMs))
    this.#call('lock', {}, () => this.process.release.lock(this.process.group!, 'lock', work))
  }

  /** Gives up the absent holders of the state that this member waits for. */
  acceptLoss(): void {
    for (const [state, name] of [
      ['map', 'map stock'],
      ['list', 'list'],
    ] as const) {
      const remedy = this.#waiting?.remedy ?? ''
      if (remedy.includes('acceptLoss') && remedy.includes(`state ${name} `))
        this.#call('acceptLoss', { state }, () => this.process.group!.acceptLoss(name))
    }
  }

  leave(): void {
    if (this.process.isActive) this.#call('leave', {}, () => this.process.leave())
  }

  /** Records the final copies. */
  end(): void {
    if (this.#map) this.#copy('map', 'final', this.#map.values())
    if (this.#list) this.#copy('list', 'final', this.#list.state)
    this.note({ type: 'end' })
  }

  #options(): JoinOptions {
    const { options, quorumMin, checkpointBytes } = this.stage.plan
    const write = (line: string): void => {
      const { code, msg } = JSON.parse(line)
      this.note({ type: 'warning', code, text: msg })
    }
    return {
      ...options,
      ...(quorumMin > 1 && { quorumMin }),
      ...(this.host.isWitness && { witness: true }),
      ...(options.log && { log: { ...options.log, checkpointBytes } }),
      logger: pino({ level: 'warn' }, { write }),
      waiting: waiting => {
        const { reason, remedy } = waiting
        this.#waiting = waiting
        this.note({ type: 'waiting', reason, remedy })
      },
    }
  }

  #onJoined(group: Group): void {
    group.on('view', view => this.#onView(view))
    group.on('message', () => {})
    group.on('reset', () => this.note({ type: 'note', text: 'reset' }))
    group.on('excluded', (_, reason) => this.note({ type: 'note', text: `is excluded: ${reason}` }))
    group.on('quorum', has => this.note({ type: 'note', text: has ? 'has a quorum' : 'has no quorum' }))
    group.on('error', error => this.onFailed(error))
    for (const state of this.host.opens) this.open(state)
    if (!this.host.isCandidate) return
    const lead = async (lease: Lease) => {
      this.isLeader = true
      await this.#hold('leader', lease)
      this.isLeader = false
    }
    this.process.release.leader(group, 'leader', lead).catch(error => this.onFailed(error))
  }

  #onView({ lineage, id, members }: View): void {
    const names = (votes: boolean) => members.filter(({ voter }) => voter === votes).map(({ name }) => name)
    this.note({ type: 'view', lineage, id, voters: names(true), others: names(false) })
  }

  async #openMap(): Promise<void> {
    const map = await this.process.release.ReplicatedMap.open<Value>(this.process.group!, 'stock')
    this.#map = map
    this.#copy('map', 'opened', map.values())
    map.on('change', (_, value) => this.note({ type: 'apply', state: 'map', write: value!.writes.at(-1)! }))
    map.on('replaced', () => this.#copy('map', 'replaced', map.values()))
    map.on('discarded', lost => this.note({ type: 'discarded', state: 'map', writes: writesOf(lost.values()) }))
  }

  async #openList(): Promise<void> {
    const list = await openList(this.process.group!)
    this.#list = list
    this.#copy('list', 'opened', list.state)
    list.on('change', value => this.note({ type: 'apply', state: 'list', write: value.writes[0] }))
    list.on('replaced', state => this.#copy('list', 'replaced', state))
    list.on('discarded', lost => this.note({ type: 'discarded', state: 'list', writes: writesOf(lost) }))
  }

  /** Holds a lease until it aborts, or until the work is done. */
  onWalledOff(id: number, isInside: boolean): void {
    this.note({ type: 'firewall', id, isInside })
  }

  #hold(name: string, { token, signal }: Lease, work?: Promise<void>): Promise<void> {
    return new Promise(resolve => {
      if (signal.aborted) return resolve()
      this.note({ type: 'grant', name, token })
      let isHeld = true
      const release = () => {
        if (isHeld) this.note({ type: 'release', name, token })
        isHeld = false
        if (this.process.isRunning) resolve()
      }
      signal.addEventListener('abort', release, { once: true })
      void work?.then(release)
    })
  }

  #call(
    op: StateOperation,
    subject: { state?: StateName; key?: string },
    act: (call: number) => Promise<unknown>,
  ): void {
    const call = ++this.stage.calls
    this.note({ type: 'call', call, op, ...subject })
    const settled = act(call).then(
      result => this.note({ type: 'return', call, ...(typeof result === 'boolean' && { won: result }) }),
      ({ code, name, message }: TuttiError) => {
        this.note({ type: 'reject', call, code: code ?? name, message })
        if (op === 'join') this.process.kill({}, 'could not join')
      },
    )
    void this.track(settled).then(() => {
      if (this.unfinished === undefined) this.#waiting = undefined
    })
  }

  #value(...writes: number[]): Value {
    return { writes, filler: '.'.repeat(this.stage.plan.fillerBytes) }
  }

  #copy(state: StateName, why: StateRecord<'copy'>['why'], values: Iterable<Value>): void {
    this.note({ type: 'copy', state, why, writes: writesOf(values) })
  }
}
