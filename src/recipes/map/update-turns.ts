import type { Group, Member } from 'tutti'
import { abortable, onAbort, throwIfAborted } from '../../base/async.js'
import type { LockClaim } from '../../services/machines/lock.js'
import { type Locks, locksOf } from '../lock/locks.js'
import { report } from '../shared-state.js'
import { listOf } from './keys.js'
import { LoserQueues } from './loser-queues.js'

/** Attempts that an update may lose before it claims a lock. */
const OPTIMISTIC_ATTEMPTS = 3
/**
 * How long the others wait for a member that has lost a race. A slower one gets the lock, which a Byzantine group does
 * not have.
 */
const TURN_MS = 20
const BYZANTINE_TURN_MS = 250
/** An update that has held its lock for this long is too slow for a turn, so the others pause. */
const STARVING_MS = 100
/** They continue after this time: its callback may hang, or it may be losing against `set`. */
const STARVING_MS_MAX = 5_000

/**
 * Schedules the updates of a map, so that the work is linear and none starves.
 *
 * At one member, the updates of a key run one after the other. Between members they race, and the losers go next
 * (`LoserQueues`). An update that keeps losing nevertheless claims a lock for its key, and while that lock is claimed,
 * each attempt lets another write go first. If they queued for the lock instead, it would stay claimed for as long as
 * the members compete, and triple the round trips. Every write remains conditional.
 *
 * An update of several keys enters all their queues at once, and claims their locks in sorted order, so no two updates
 * wait for each other.
 */
export class UpdateTurns {
  readonly #group: Group
  readonly #state: string
  /** By key: the calls in their order, each as the function that starts it. The first one is running. */
  readonly #queues = new Map<string, Set<() => void>>()
  readonly #losers: LoserQueues
  /** When this member first saw that a claim holds its lock. */
  readonly #heldSinceMs = new WeakMap<LockClaim, number>()
  #locks: Locks | undefined
  #hasSeenConflict = false

  constructor(group: Group, state: string) {
    this.#group = group
    this.#state = state
    this.#losers = new LoserQueues(group, group.internals.hasLocks ? TURN_MS : BYZANTINE_TURN_MS)
  }

  /** Repeats `attempt` until it returns true. Without competition, the first attempt begins within this call. */
  async run(keys: readonly string[], attempt: () => Promise<boolean>, signal: AbortSignal | undefined): Promise<void> {
    const places = keys.map(key => {
      const queue = this.#queues.get(key) ?? new Set()
      const turn = Promise.withResolvers<void>()
      this.#queues.set(key, queue.add(turn.resolve))
      return { key, queue, turn, isBehind: queue.size > 1 }
    })
    try {
      for (const { turn, isBehind } of places) if (isBehind) await abortable(turn.promise, signal)
      await this.#compete(keys, attempt, signal)
    } finally {
      for (const { key, queue, turn } of places) {
        queue.delete(turn.resolve)
        const [next] = queue
        if (next === undefined) this.#queues.delete(key)
        else next()
      }
    }
  }

  /** A conditional write has arrived. If it has failed and `isRepeated`, its member gets a turn. */
  onDecided(key: string, from: Member, isWritten: boolean, isRepeated: boolean): void {
    const losers = this.#losers
    this.#hasSeenConflict ||=
      !isWritten && this.#group.internals.hasLocks && from.incarnation !== this.#group.self.incarnation
    if (isWritten) losers.onWon(key, from.name)
    else if (isRepeated && (this.#queues.has(key) || losers.has(key))) losers.onLost(key, from.name)
  }

  async #compete(
    keys: readonly string[],
    attempt: () => Promise<boolean>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    if (this.#hasSeenConflict && this.#locks === undefined) {
      this.#hasSeenConflict = false
      this.#openLocks().catch(error => report(this.#group, 'cannot open the locks', error))
    }
    const race = async (): Promise<boolean> => {
      const contested = keys.filter(key => this.#losers.has(key) || this.#holderOf(key) !== undefined)
      if (contested.length > 0) await Promise.all(contested.map(key => this.#awaitTurn(key, signal)))
      return attempt()
    }
    if (await race()) return
    const problem = `an update of ${listOf(keys)} in the ${this.#state} has lost a race with another write, and has not finished since`
    const remedy = `${problem}. Check the network, or let fewer members write that key`
    await this.#group.internals.watchTask(this.#retry(keys, race, attempt, signal), remedy, 'conflict')
  }

  async #retry(
    keys: readonly string[],
    race: () => Promise<boolean>,
    attempt: () => Promise<boolean>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const group = this.#group
    for (let losses = 1; ; losses++) {
      // A member that is leaving gets no lock, but its work may still write while it winds down.
      const mayLock = losses >= OPTIMISTIC_ATTEMPTS && group.internals.hasLocks && !group.signal.aborted
      if (await (mayLock ? this.#repeatLocked(keys, attempt, signal) : race())) return
    }
  }

  /** Returns false if this member's incarnation ends before it has the locks. */
  async #repeatLocked(
    keys: readonly string[],
    attempt: () => Promise<boolean>,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    throwIfAborted(signal)
    const waiting = new AbortController()
    const detachers = [signal, this.#group.signal].map(each => onAbort(each, () => waiting.abort()))
    const names = [...new Set(keys.map(key => this.#lockOf(key)))].sort()
    let hasBegun = false
    const repeat = async (locks: Locks, held: number): Promise<void> => {
      if (held < names.length) return locks.call(names[held], () => repeat(locks, held + 1), waiting.signal)
      hasBegun = true
      while (!(await attempt()));
    }
    try {
      await repeat(await abortable(this.#openLocks(), waiting.signal), 0)
    } catch (error) {
      if (hasBegun || !waiting.signal.aborted) throw error
      throwIfAborted(signal)
    } finally {
      for (const detach of detachers) detach()
    }
    return hasBegun
  }

  async #awaitTurn(key: string, signal: AbortSignal | undefined): Promise<void> {
    await (this.#losers.has(key) ? this.#losers.turn(key, signal) : this.#losers.yieldTurn(key, signal))
    const holder = this.#holderOf(key)
    if (holder === undefined) return
    const { clock } = this.#group.internals
    const sinceMs = this.#heldSinceMs.getOrInsertComputed(holder, () => clock.now())
    if (clock.now() < sinceMs + STARVING_MS) return
    while (this.#holderOf(key) === holder && clock.now() < sinceMs + STARVING_MS_MAX && !this.#group.signal.aborted) {
      const pause = Promise.withResolvers<void>()
      this.#group.internals.after(TURN_MS, pause.resolve)
      // No timer fires after this member has left.
      await abortable(pause.promise, signal).finally(onAbort(this.#group.signal, () => pause.resolve()))
    }
  }

  #lockOf(key: string): string {
    return `tutti/${this.#state}/${key}`
  }

  #holderOf(key: string): LockClaim | undefined {
    return this.#locks?.holderOf(this.#lockOf(key))
  }

  async #openLocks(): Promise<Locks> {
    this.#locks = await locksOf(this.#group)
    return this.#locks
  }
}
