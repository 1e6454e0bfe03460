import { type Group, type Replica, TuttiError } from 'tutti'
import { abortable, NOTHING, onAbort } from '../../base/async.js'
import { bound } from '../../base/async-scope.js'
import { hasCode } from '../../base/errors.js'
import { CONTROL, IN_ORDER, type Traffic } from '../../runtime/traffic.js'
import {
  claimIn,
  LOCK_BARRIER,
  LOCK_MACHINE,
  LOCK_STATE,
  type LockChange,
  type LockClaim,
  type LockQueue,
  type LockQueues,
  spellingsOf,
} from '../../services/machines/lock.js'
import { warnOfWait } from '../primary-side.js'
import { Reaper } from '../reaper.js'
import { listenTo } from '../shared-listeners.js'
import { isConfirmed, oncePerGroup, report } from '../shared-state.js'
import { claimId, LockMonitor } from './monitor.js'

/** The exclusive right to do some work in the group. */
export interface Lease {
  /**
   * Aborts when the work has to stop: the member is cut off from its quorum, is excluded or leaves, or the signal of
   * the call has aborted.
   */
  readonly signal: AbortSignal
  /**
   * Higher than that of each earlier holder of the name. With it, a database can refuse the writes of an earlier
   * holder.
   */
  readonly token: bigint
}

/** A call that does not hold its lock yet. */
interface Waiting {
  readonly name: string
  readonly primaryOnly: boolean
  /**
   * The signal of the incarnation in which the group confirmed the claim. In a later incarnation, the copy that shows
   * the claim may be stale.
   */
  confirmedIn?: AbortSignal | undefined
  isClaiming?: boolean
  /** The claim was repeated because the quorum was missing at its turn. */
  hasProbed?: boolean
  start(token: bigint): void
  fail(error: unknown): void
  /** Ends a call with `ifAvailable`, which does not wait for other calls. */
  readonly turnAway: (() => void) | undefined
}

/** What a call does if another one is ahead in the queue. By default it waits quietly, as a standby leader must. */
interface WhenTaken<T> {
  /** Runs in place of `work`. */
  readonly otherwise?: () => T | Promise<T>
  /** A long wait is reported. */
  readonly isReported?: boolean
}

export const locksOf = oncePerGroup(async group => new Locks(group, await group.replicate(LOCK_STATE, LOCK_MACHINE)))

/** All locks of a group, at one member. */
export class Locks {
  readonly #group: Group
  readonly #replica: Replica<LockQueues, LockChange>
  /** By id of the claim. */
  readonly #waiting = new Map<string, Waiting>()
  /** By name: the ids of the calls with `ifAvailable` that have entered the queue. All but one are soon turned away. */
  readonly #impatient = new Map<string, Set<string>>()
  readonly #held = new Map<string, { readonly name: string; readonly lease: Pick<AbortController, 'abort'> }>()
  readonly #releasing = new Set<string>()
  readonly #reaper: Reaper
  readonly #monitor: LockMonitor
  #incarnationEnd: AbortSignal | undefined
  #calls = 0

  constructor(group: Group, replica: Replica<LockQueues, LockChange>) {
    this.#group = group
    this.#replica = replica
    this.#monitor = new LockMonitor(group, replica)
    this.#reaper = new Reaper(group, replica, 'cannot release the locks of a former member', incarnation =>
      [...replica.state.values()].some(({ claims }) => claims.some(({ by }) => by === incarnation)),
    )
    replica.on('change', (change, { from }) => {
      if ('gone' in change) return this.#review()
      if (!change.isFree) this.#reaper.watch(from.incarnation)
      for (const name of spellingsOf(change.name)) this.#grant(name)
    })
    replica.on('replaced', () => this.#onReplaced())
    group.on('quorum', hasQuorum => hasQuorum && this.#review())
    group.internals.onLapse = () => this.#endLeases()
    listenTo(group, 'left', () => this.#onLeft())
    this.#review()
  }

  /** The claim that holds the lock, if any. */
  holderOf(name: string): LockClaim | undefined {
    return this.#replica.state.get(name)?.claims[0]
  }

  /**
   * Like `call`, but `work` gets null if another call holds the lock or waits for it. It enters the queue only if that
   * seems empty: its claim would turn later calls away until it is withdrawn, and with steady calls the queue might
   * never be empty again.
   */
  async callIfAvailable<T>(
    name: string,
    work: (lease: Lease | null) => T | Promise<T>,
    signal: AbortSignal | undefined,
    primaryOnly = false,
  ): Promise<T> {
    const isTaken = () => this.#queuesOf(name).some(({ claims }) => claims.some(claim => this.#isLive(claim)))
    // This copy may lack a release. Once a change without an effect has come back, the copy has all earlier changes.
    const sync = () => this.#replica.send(LOCK_BARRIER, { traffic: IN_ORDER, signal })
    while (isTaken()) if ((await isConfirmed(sync())) && isTaken()) return work(null)
    return this.call(name, work, signal, primaryOnly, { otherwise: () => work(null) })
  }

  call<T>(
    name: string,
    work: (lease: Lease) => T | Promise<T>,
    signal: AbortSignal | undefined,
    primaryOnly = false,
    { otherwise, isReported = false }: WhenTaken<T> = {},
  ): Promise<T> {
    const id = claimId(this.#group.self.incarnation, ++this.#calls, isReported && this.#held.size > 0)
    return new Promise((resolve, reject) => {
      const cancelled = () => {
        const why = `the call that waits for the lock ${name} was cancelled by its AbortSignal`
        return new TuttiError('ERR_TUTTI_ABORTED', why, { cause: signal?.reason })
      }
      if (signal?.aborted) throw cancelled()
      // The signal has also aborted for an instant between two incarnations, so the decision comes a microtask later.
      if (this.#group.signal.aborted) void Promise.resolve().then(() => this.#onIncarnationEnded())
      const detach = onAbort(signal, () => fail(cancelled()))
      const end = this.#group.internals.readAheadDuring({
        behind: 'messages',
        awaits: incarnation => this.holderOf(name)?.by === incarnation,
        reject: error => fail(error),
      })
      const unwatch = isReported ? this.#monitor.watch(name, id) : undefined
      const forget = () => {
        const impatient = this.#impatient.get(name)
        if (impatient?.delete(id) && impatient.size === 0) this.#impatient.delete(name)
        unwatch?.()
        detach()
        end()
      }
      const fail = (error: unknown) => {
        if (!this.#waiting.delete(id)) return
        forget()
        // These errors mean that the name cannot be sent, so there is no claim.
        if (!hasCode(error, 'ERR_TUTTI_OPTION', 'ERR_TUTTI_MESSAGE_SIZE')) void this.#release(name, id, CONTROL)
        reject(error)
      }
      const start = (token: bigint) => {
        this.#waiting.delete(id)
        forget()
        // Without a delay: the lease may end before the next turn, and a signal that has aborted before emits no event.
        resolve(this.#hold(name, id, token, work, signal))
      }
      const turnAway = () => {
        this.#waiting.delete(id)
        forget()
        resolve(abortable(this.#release(name, id, CONTROL), signal).then(otherwise))
      }
      const waiting = { name, primaryOnly, start: bound(start), fail, turnAway: otherwise && bound(turnAway) }
      this.#waiting.set(id, waiting)
      void this.#claim(id, waiting)
    })
  }

  async #hold<T>(
    name: string,
    id: string,
    token: bigint,
    work: (lease: Lease) => T | Promise<T>,
    signal: AbortSignal | undefined,
  ): Promise<T> {
    // Not AbortSignal.any: its result lives as long as its sources if it has a listener, and it lets a timeout be
    // collected.
    const controller = new AbortController()
    const lease = { abort: bound((reason?: unknown) => controller.abort(reason)) }
    const forget = onAbort(signal, () => lease.abort(signal?.reason))
    this.#held.set(id, { name, lease })
    try {
      return await work({ token, signal: controller.signal })
    } catch (error) {
      if (!this.#group.internals.isHalted) throw error
      return new Promise(NOTHING)
    } finally {
      forget()
      this.#held.delete(id)
      void this.#release(name, id, IN_ORDER)
    }
  }

  /** Puts a waiting call into the queue, and again after an exclusion or a merge. A repeated claim keeps its place. */
  async #claim(id: string, waiting: Waiting): Promise<void> {
    const { name } = waiting
    const isDue = () =>
      this.#waiting.has(id) && !(waiting.confirmedIn === this.#group.signal && this.#isQueued(name, id))
    if (waiting.isClaiming || !isDue()) return
    waiting.isClaiming = true
    try {
      while (isDue()) {
        const { refreshingStates } = this.#group.internals
        // A claim that this member could not use would hold up those behind it.
        if (refreshingStates !== undefined) {
          await refreshingStates
          continue
        }
        const incarnationEnd = this.#watchIncarnation()
        const sent = this.#replica.send({ name, id, isFree: false }, { traffic: IN_ORDER })
        waiting.confirmedIn = (await isConfirmed(sent)) ? incarnationEnd : undefined
      }
    } catch (error) {
      return waiting.fail(error)
    }
    waiting.isClaiming = false
    if (waiting.turnAway !== undefined && this.#waiting.has(id))
      this.#impatient.getOrInsertComputed(name, () => new Set()).add(id)
    this.#grant(name)
  }

  /**
   * Removes a claim from the queue. After an error, the others remove it with this member, or `#grant` tries again.
   * @param traffic  only the release of a lock that was held must follow this member's earlier sends
   */
  async #release(name: string, id: string, traffic: Traffic): Promise<void> {
    if (this.#releasing.has(id)) return
    this.#releasing.add(id)
    try {
      // The claim itself may have been overtaken.
      const tryRelease = async () =>
        (await isConfirmed(this.#replica.send({ name, id, isFree: true }, { traffic }))) && !this.#isQueued(name, id)
      while (!(await tryRelease()) && !this.#group.signal.aborted);
    } catch (error) {
      report(this.#group, `cannot release the lock ${JSON.stringify(String(name))}`, error)
    }
    this.#releasing.delete(id)
  }

  #isQueued(name: string, id: string): boolean {
    const claim = claimIn(this.#replica.state.get(name), id)
    return claim !== undefined && this.#isOwn(claim)
  }

  #isOwn({ by }: LockClaim): boolean {
    return by === this.#group.self.incarnation
  }

  /** The claim of a former member is about to be removed. */
  #isLive({ by }: LockClaim): boolean {
    return this.#group.view.members.some(({ incarnation }) => incarnation === by)
  }

  #queuesOf(name: string): LockQueue[] {
    return spellingsOf(name).flatMap(spelling => this.#replica.state.get(spelling) ?? [])
  }

  /** Ends this member's calls with `ifAvailable` that have another call ahead of them. */
  #turnAway(name: string, queue: LockQueue): void {
    for (const id of this.#impatient.get(name) ?? []) {
      const waiting = this.#waiting.get(id)!
      if (waiting.isClaiming || waiting.confirmedIn !== this.#group.signal || !claimIn(queue, id)) continue
      const isLive = (claim: LockClaim) => this.#isLive(claim)
      const rivals = this.#queuesOf(name).filter(({ token }) => token < queue.token)
      const first = queue.claims.find(claim => claim.id === id || isLive(claim))!
      if (first.id !== id || rivals.some(({ claims }) => claims.some(isLive))) waiting.turnAway!()
    }
  }

  /** Starts the first call in the queue if it belongs to this member and may run now. */
  #grant(name: string): void {
    const queue = this.#replica.state.get(name)
    if (queue === undefined) return
    this.#turnAway(name, queue)
    const [first] = queue.claims
    // Again, in case an attempt to remove this claim has failed.
    this.#reaper.watch(first.by)
    if (!this.#isOwn(first) || this.#group.signal.aborted || this.#held.has(first.id)) return
    const waiting = this.#waiting.get(first.id)
    if (waiting === undefined) return void this.#release(name, first.id, CONTROL)
    if (waiting.isClaiming || waiting.confirmedIn !== this.#group.signal) return
    // The holder must read what earlier holders have written.
    if (this.#group.internals.refreshingStates !== undefined) return void this.#stepBack(first.id, waiting)
    // The merge with the primary side ends this incarnation, and the call claims the lock again.
    if (waiting.primaryOnly && !this.#group.view.primary) return warnOfWait(this.#group)
    const rivals = this.#queuesOf(name).filter(other => other !== queue)
    if (rivals.some(({ token }) => token < queue.token)) return
    // The end of one member can advance two queues. Another claim brings a new token.
    const isTied = rivals.some(({ token }) => token === queue.token)
    if (!isTied && this.#group.hasQuorum) return waiting.start(queue.token)
    // After a pause the quorum may be back before an event has reported its loss. One round trip later, it is back or
    // its loss has been reported.
    if (!isTied && waiting.hasProbed) return
    waiting.hasProbed = !isTied
    waiting.confirmedIn = undefined
    void this.#claim(first.id, waiting)
  }

  /** Lets the claims behind this one go first, and claims the lock again once this member's states are current. */
  async #stepBack(id: string, waiting: Waiting): Promise<void> {
    waiting.confirmedIn = undefined
    waiting.isClaiming = true
    await this.#release(waiting.name, id, CONTROL)
    waiting.isClaiming = false
    await this.#claim(id, waiting)
  }

  /** All queues may have changed. */
  #review(): void {
    for (const [id, waiting] of this.#waiting) {
      waiting.hasProbed = false
      void this.#claim(id, waiting)
    }
    for (const [name, { claims }] of this.#replica.state) {
      for (const { by } of claims) this.#reaper.watch(by)
      this.#grant(name)
    }
  }

  #onReplaced(): void {
    for (const [id, { name, lease }] of this.#held)
      if (this.#replica.state.get(name)?.claims[0].id !== id) lease.abort()
    this.#review()
  }

  /** Returns the signal of this member's current incarnation, whose end also ends its leases. */
  #watchIncarnation(): AbortSignal {
    const incarnationEnd = this.#group.signal
    if (incarnationEnd === this.#incarnationEnd) return incarnationEnd
    this.#incarnationEnd = incarnationEnd
    onAbort(incarnationEnd, () => {
      this.#endLeases()
      // The next incarnation begins after this event.
      void Promise.resolve().then(() => this.#onIncarnationEnded())
    })
    return incarnationEnd
  }

  /** A member that is leaving gets no lock, and work that waited for one would hold it up. */
  #onIncarnationEnded(): void {
    if (this.#group.signal.aborted) this.#onLeft()
    else this.#review()
  }

  #endLeases(): void {
    for (const { lease } of this.#held.values()) lease.abort()
  }

  #onLeft(): void {
    if (this.#group.internals.isHalted) return
    const { cause } = this.#group.signal.reason
    for (const { name, fail } of this.#waiting.values())
      fail(
        new TuttiError('ERR_TUTTI_LEFT', `this member has left the group while it waited for the lock ${name}`, {
          cause,
        }),
      )
  }
}
