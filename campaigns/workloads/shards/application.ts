import { onAbort } from '../../../src/base/async.js'
import type { TuttiError } from '../../../src/base/errors.js'
import type { MemberMeta, View, ViewChange } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { Lease } from '../../../src/recipes/lock.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { ShardList } from '../../../src/services/machines/shards.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { isRefusalOfLeaver } from '../../cluster/faults.js'
import type { HostProcess } from '../../cluster/process.js'
import { RecordingApplication, type RecordingStage } from '../../cluster/recording-application.js'
import { LOCK, type ShardsObservation } from './history.js'

/** What the applications of one run share. */
export interface ShardsStage extends RecordingStage<ShardsObservation> {
  readonly random: SeededRandom
  readonly shards: ShardList
  readonly options: JoinOptions
  /** A new number for a call or a lease. */
  nextId(): number
}

/** How long the work on a shard goes on after its signal has aborted. */
const CLEANUP_MS = [0, 0, 5, 40, 250]

/** One process. It works on shards and contends for a lock through the public API. */
export class ShardUser extends RecordingApplication<ShardsObservation, ShardsStage> {
  /** Aborts the current call of `shards`, if there is one. */
  #working: AbortController | undefined
  #wasExcluded = false

  constructor(process: HostProcess, stage: ShardsStage, meta: MemberMeta | undefined, isWorker: boolean) {
    super(process, stage)
    this.note({ type: 'start', meta })
    process.join({ ...stage.options, meta }).then(
      group => this.#onJoined(group, isWorker),
      (error: TuttiError) => {
        this.onFailed(error)
        process.kill({}, `could not join: ${error.message}`)
      },
    )
  }

  get isWorking(): boolean {
    return this.#working !== undefined
  }

  startWork(): void {
    if (this.isWorking || this.unfinished !== undefined) return
    this.#working = new AbortController()
    const { signal } = this.#working
    this.note({ type: 'work', isOn: true })
    const work = (shard: number | string, lease: Lease) => this.#own(String(shard), lease)
    const { shards } = this.process.release
    const [group, list] = [this.process.group!, this.stage.shards]
    const call =
      typeof list === 'number'
        ? shards(group, 'jobs', list, work, { signal })
        : shards(group, 'jobs', list, work, { signal })
    const ended = call.catch(error => this.onFailed(error))
    onAbort(signal, () => this.track(ended))
  }

  endWork(): void {
    if (!this.isWorking) return
    this.note({ type: 'work', isOn: false })
    this.#working!.abort()
    this.#working = undefined
  }

  lock(holdMs: number, ifAvailable: boolean): void {
    const { group, release } = this.process
    const call = this.stage.nextId()
    this.note({ type: 'call', call, ifAvailable })
    const hold = async (lease: Lease | null) => {
      if (lease === null) return 'taken'
      const term = this.#grant(LOCK, lease)
      await new Promise<void>(resolve => {
        onAbort(lease.signal, resolve)
        void this.process.sleep(holdMs).then(resolve)
      })
      if (!lease.signal.aborted) this.note({ type: 'revoke', term })
      this.note({ type: 'finish', term })
      return 'held'
    }
    const result = ifAvailable ? release.lock(group!, LOCK, hold, { ifAvailable }) : release.lock(group!, LOCK, hold)
    const failed = (error: TuttiError) => {
      if (!isRefusalOfLeaver(error, this.process)) this.onFailed(error)
      return 'failed' as const
    }
    void this.track(result.catch(failed).then(outcome => this.note({ type: 'return', call, outcome })))
  }

  leave(): void {
    if (!this.process.isActive) return
    this.note({ type: 'leave' })
    this.process.leave().catch((error: TuttiError) => error.code === 'ERR_TUTTI_LEAVE_TIMEOUT' || this.onFailed(error))
  }

  #onJoined(group: Group, isWorker: boolean): void {
    group.on('view', (view, change) => this.#onView(group, view, change))
    group.on('excluded', () => {
      this.#wasExcluded = true
    })
    group.on('message', () => {})
    group.on('reset', () => {})
    group.on('error', error => this.onFailed(error))
    this.#watchLife(group)
    if (isWorker) this.startWork()
  }

  #watchLife(group: Group): void {
    onAbort(group.signal, () => {
      if (this.process.isLeaving) return
      this.note({ type: 'separated' })
      queueMicrotask(() => this.#watchLife(group))
    })
  }

  #onView(group: Group, { lineage, id, members }: View, { departures, stayed }: ViewChange): void {
    this.note({
      type: 'view',
      lineage,
      id,
      self: members.find(({ name }) => name === group.self.name)!.incarnation,
      members,
      departures: departures.map(({ member, reason }) => ({ ...member, reason })),
      hasStayed: stayed.length > 0,
    })
  }

  async #own(shard: string, lease: Lease): Promise<void> {
    const cleanupMs = this.stage.random.pick(CLEANUP_MS)
    const term = this.#grant(shard, lease)
    const finish = () => this.note({ type: 'finish', term })
    // Work that needs no cleanup returns at once, as if it had started a timer.
    if (cleanupMs === 0) return void onAbort(lease.signal, finish)
    await new Promise<void>(resolve => onAbort(lease.signal, resolve))
    await this.process.sleep(cleanupMs)
    // The code of a killed process does not go on.
    if (!this.process.isRunning) await new Promise(() => {})
    if (this.process.isLeaving && !this.#wasExcluded) this.#save(shard)
    finish()
  }

  /** Work that winds down can still send. */
  #save(shard: string): void {
    try {
      this.process.group!.offer(shard)
    } catch (error) {
      this.onFailed(error as TuttiError)
    }
  }

  #grant(name: string, { token, signal }: Lease): number {
    const { view, self } = this.process.group!
    const term = this.stage.nextId()
    const members = view.members.map(({ incarnation }) => incarnation)
    this.note({ type: 'grant', term, name, token, lineage: view.lineage, self: self.incarnation, members })
    onAbort(signal, () => this.note({ type: 'revoke', term }))
    return term
  }
}
