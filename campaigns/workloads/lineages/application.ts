import { json } from 'node:stream/consumers'
import type { TuttiError } from '../../../src/base/errors.js'
import type { GroupState } from '../../../src/base/types.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { Waiting } from '../../../src/runtime/wait-monitor.js'
import { isRefusalOfLeaver } from '../../cluster/faults.js'
import type { HostProcess } from '../../cluster/process.js'
import { RecordingApplication, type RecordingStage } from '../../cluster/recording-application.js'
import type { LineageObservation, Store } from './history.js'

/** What the applications of one run share. */
export interface LineageStage extends RecordingStage<LineageObservation> {
  /** The stores that the servers have. */
  readonly stores: readonly Store[]
  /** The host of the witness, if there is one. */
  readonly witness: string | undefined
}

/** A fault may leave a call without a result. */
const OF_FAULTS = ['ERR_TUTTI_FATE_UNKNOWN', 'ERR_TUTTI_EXCLUDED']

/** One member. It writes to its stores and takes a lock, and records each write that leaves one of its copies. */
export class StoreUser extends RecordingApplication<LineageObservation, LineageStage> {
  /** The last reason for which a call has waited since the member's last view. */
  waitsFor: Waiting['reason'] | undefined
  /** By store: the writes that this process has. */
  readonly #held: Record<Store, Set<number>> = { map: new Set(), state: new Set() }
  #map: ReplicatedMap<number> | undefined
  #isOpen = false
  #isLocking = false

  constructor(process: HostProcess, stage: LineageStage) {
    super(process, stage)
    void this.track(this.#open())
  }

  /** Whether it runs the application, and can make a call now. */
  get mayCall(): boolean {
    return this.#isOpen && this.process.isActive
  }

  get writes(): number[] {
    return [...this.#held.map, ...this.#held.state].sort((a, b) => a - b)
  }

  write(store: Store, write: number): void {
    const sent =
      store === 'map'
        ? this.#map!.set(`${write}`, write)
        : this.process.group!.send(`${write}`, { order: 'total', safe: true })
    this.#call(sent.then(() => this.note({ type: 'confirmed', store, write })))
  }

  lock(holdMs: number): void {
    const { process } = this
    if (this.#isLocking) return
    this.#isLocking = true
    const holding = process.release.lock(process.group!, 'door', async ({ token, signal }) => {
      const lost = new Promise(resolve => signal.addEventListener('abort', resolve))
      this.note({ type: 'grant', token })
      await Promise.race([process.sleep(holdMs), lost])
      this.note({ type: 'release', token })
    })
    this.#call(holding.finally(() => (this.#isLocking = false)))
  }

  #call(call: Promise<unknown>): void {
    const isExpected = (error: TuttiError): boolean =>
      OF_FAULTS.includes(error.code) || isRefusalOfLeaver(error, this.process)
    void this.track(call.catch(error => isExpected(error) || this.onFailed(error)))
  }

  async #open(): Promise<void> {
    const { process, stage } = this
    const witness = process.host === stage.witness
    const state = !witness && stage.stores.includes('state') ? this.#state() : undefined
    const waiting = ({ call, reason, remedy }: Waiting): void => {
      this.waitsFor = reason
      this.note({ type: 'note', text: `${call} waits (${reason}): ${remedy}` })
    }
    const group = await process.join({ witness, state, waiting })
    group.on('waiting', waiting).on('error', error => this.onFailed(error))
    group.on('view', ({ id, lineage, members }) => {
      this.waitsFor = undefined
      this.note({ type: 'note', text: `view ${id} of ${lineage}: ${members.map(each => each.name)}` })
    })
    group.on('message', message => state && this.#held.state.add(Number(message.text())))
    if (witness) return
    if (stage.stores.includes('map')) {
      const map = await process.release.ReplicatedMap.open<number>(group, 'writes')
      map.on('change', (_, write) => write !== undefined && this.#held.map.add(write))
      map.on('replaced', () => this.#replace('map', [...map.values()]))
      this.#replace('map', [...map.values()])
      this.#map = map
    }
    this.#isOpen = true
  }

  #state(): GroupState {
    return {
      snapshot: () => JSON.stringify([...this.#held.state]),
      restore: async chunks => this.#replace('state', (await json(chunks)) as number[]),
    }
  }

  #replace(store: Store, writes: readonly number[]): void {
    const dropped = [...this.#held[store].difference(new Set(writes))]
    if (dropped.length > 0) this.note({ type: 'dropped', writes: dropped })
    this.#held[store] = new Set(writes)
  }
}
