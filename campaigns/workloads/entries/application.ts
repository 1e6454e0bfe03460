import type { TuttiError } from '../../../src/base/errors.js'
import type { Member } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { Lease } from '../../../src/recipes/lock.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { HostProcess } from '../../cluster/process.js'
import { RecordingApplication, type RecordingStage } from '../../cluster/recording-application.js'
import {
  ACCOUNT,
  COUNTER,
  type EntriesCall,
  type EntriesObservation,
  type MapContents,
  PRIVATE,
  REGISTER,
  type RegisterOp,
  sumOfBalances,
} from './history.js'

/** What the applications of one run share. */
export interface EntriesStage extends RecordingStage<EntriesObservation> {
  readonly options: JoinOptions
  nextCall(): number
}

const REGISTER_CALLS_MAX = 2

/** One process. It uses a map through the public API, and records all that it sees. */
export class EntryUser extends RecordingApplication<EntriesObservation, EntriesStage> {
  #map: ReplicatedMap<number> | undefined
  /** The copy that the watcher keeps. */
  readonly #watched = new Map<string, number>()
  /** The signal of the incarnation in which the copy was last known to be current. */
  #currentIn: AbortSignal | undefined
  /** This member's incarnation at the last 'view' event. */
  #heardAs: string | undefined
  #registerCalls = 0

  constructor(process: HostProcess, stage: EntriesStage) {
    super(process, stage)
    void this.#call({ op: 'other' }, async () => this.#onJoined(await process.join(stage.options)))
  }

  get isReady(): boolean {
    return this.#map !== undefined && this.process.isActive
  }

  set(key: string, lifetime: Pick<EntriesCall, 'ttl' | 'ephemeral'> = {}): void {
    void this.#call({ op: 'set', key, ...lifetime }, call => this.#map!.set(key, call, lifetime))
  }

  /** Writes a key that no other process writes. */
  setOwn(ephemeral: boolean): void {
    this.set(`${PRIVATE}${this.process.id}/${ephemeral ? 'presence' : 'progress'}`, ephemeral ? { ephemeral } : {})
  }

  /** Writes an entry with a ttl, and makes it permanent after `afterMs`. */
  renew(ttl: number, afterMs: number): void {
    const key = `${PRIVATE}${this.stage.nextCall()}`
    this.set(key, { ttl })
    void this.#call({ op: 'other' }, () => this.process.sleep(afterMs).then(() => void (this.isReady && this.set(key))))
  }

  increment(): void {
    void this.#call({ op: 'increment' }, () => this.#map!.increment(COUNTER))
  }

  /** Moves an amount between two accounts, and deletes one that becomes empty. */
  transfer(from: number, to: number, amount: number): void {
    void this.#call({ op: 'transfer' }, () =>
      this.#map!.updateMany([ACCOUNT + from, ACCOUNT + to], ([debited = 0, credited = 0]) => [
        debited - amount || undefined,
        credited + amount || undefined,
      ]),
    )
  }

  audit(of: 'map' | 'watcher'): void {
    this.note({ type: 'audit', of, sum: sumOfBalances(of === 'map' ? this.#map! : this.#watched) })
  }

  /** Deletes the value that this member sees now, if any. */
  deleteIf(key: string): void {
    const expected = this.#map!.get(key)
    if (expected === undefined) return
    void this.#call({ op: 'delete-if', key, expected }, () =>
      this.#map!.delete(key, { if: value => value === expected }),
    )
  }

  sync(): void {
    void this.#call({ op: 'sync' }, () => this.#map!.sync())
  }

  /** Makes a call on the register, unless so many are open that the search for their order could take long. */
  useRegister(op: RegisterOp): void {
    if (this.#registerCalls >= REGISTER_CALLS_MAX) return
    const map = this.#map!
    const acts: Record<RegisterOp, (call: number) => Promise<unknown>> = {
      set: call => map.set(REGISTER, call),
      add: call => map.add(REGISTER, call),
      delete: () => map.delete(REGISTER),
      read: () => map.sync().then(() => map.get(REGISTER)),
      'locked read': call => this.#swapUnderLock(call),
    }
    this.#registerCalls++
    void this.#call({ op, key: REGISTER }, call => acts[op](call).finally(() => this.#registerCalls--))
  }

  /** Resolves with the value that the holder of the lock finds. It then writes another, and releases the lock. */
  #swapUnderLock(read: number): Promise<number | undefined> {
    const { release, group } = this.process
    return new Promise((found, reject) => {
      const swap = async ({ token, signal }: Lease): Promise<void> => {
        this.note({ type: 'held', call: read, token })
        found(this.#map!.get(REGISTER))
        await this.#call({ op: 'set', key: REGISTER }, async call => {
          await this.#map!.set(REGISTER, call)
          if (!signal.aborted) this.note({ type: 'held', call, token })
        })
      }
      void this.track(release.lock(group!, REGISTER, swap).catch(reject))
    })
  }

  /** Records this member's copy while the group is calm. */
  calm(): void {
    if (this.#map === undefined) return
    this.#currentIn = this.process.group!.signal
    this.note({ type: 'calm', copy: this.copy })
  }

  get copy(): MapContents {
    return Object.fromEntries(this.#map ?? [])
  }

  async #onJoined(group: Group): Promise<void> {
    group.on('error', error => this.onFailed(error))
    group.on('view', async ({ members }) => {
      const view = viewOf(group, members)
      this.#heardAs = view.self
      this.note({ ...view, isOlder: this.process.isOld || undefined })
      // The map follows in the same turn, which may bring a further view.
      await Promise.resolve()
      const isCurrent = this.#currentIn === group.signal && !group.signal.aborted && members === group.view.members
      if (isCurrent) this.note({ ...view, copy: this.copy })
    })
    const map = await this.process.release.ReplicatedMap.open<number>(group, 'entries')
    this.#map = map
    map.on('change', key => key.startsWith(ACCOUNT) && this.audit('map'))
    map.on('discarded', () => this.note({ type: 'note', text: 'discards its copy' }))
    this.#watch(group, map).catch(({ code, message }: TuttiError) => {
      // A member that stops by itself emits the cause as `error`.
      if (code !== 'ERR_TUTTI_LEFT') this.note({ type: 'error', message })
    })
  }

  async #watch(group: Group, map: ReplicatedMap<number>): Promise<void> {
    for await (const { key, value, previous, cause } of map.watch({ initial: true })) {
      // After an exclusion, the listeners get the new view only behind the replay of the log.
      if (cause === 'left' && this.#heardAs !== group.self.incarnation) this.note(viewOf(group, group.view.members))
      this.note({ type: 'event', key, value, previous, cause, self: group.self.incarnation })
      if (!key.startsWith(ACCOUNT)) continue
      this.#watched.set(key, value ?? 0)
      void this.#call({ op: 'other' }, () => this.process.sleep(0).then(() => this.audit('watcher')))
    }
  }

  #call(subject: EntriesCall, act: (call: number) => Promise<unknown>): Promise<void> {
    const call = this.stage.nextCall()
    const isRead = subject.op === 'sync' || subject.op === 'delete-if'
    this.note({ type: 'call', call, ...subject })
    return this.track(
      act(call).then(
        result => this.note({ type: 'return', call, result, copy: isRead ? this.copy : undefined }),
        ({ code, name, message }: TuttiError) => this.note({ type: 'reject', call, code: code ?? name, message }),
      ),
    )
  }
}

const viewOf = ({ self }: Group, members: readonly Member[]): Extract<EntriesObservation, { type: 'view' }> => ({
  type: 'view',
  self: self.incarnation,
  members: members.map(each => each.incarnation),
})
