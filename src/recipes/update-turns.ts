import type { Group, Member } from 'tutti'
import { abortable, deferred } from '../async.js'
import { type Locks, locksOf } from './locks.js'
import { LoserQueues } from './loser-queues.js'
import { report } from './shared-state.js'

/** Attempts that an update may lose before it claims a lock. */
const OPTIMISTIC_ATTEMPTS = 3
/**
 * How long the others wait for a member that has lost a race. A slower one gets the lock, which a Byzantine group does
 * not have.
 */
const TURN_MS = 20
const BYZANTINE_TURN_MS = 250

/**
 * Schedules the updates of a map, so that the work is linear and none starves.
 *
 * At one member, the updates of a key run one after the other. Between members they race, and the losers go next
 * (`LoserQueues`). An update that keeps losing nevertheless claims a lock for its key, and while that lock is claimed,
 * each attempt lets another write go first. If they queued for the lock instead, it would stay claimed for as long as
 * the members compete, and triple the round trips. Every write remains conditional.
 */
export class UpdateTurns {
  readonly #group: Group
  readonly #state: string
  /** By key: the calls in their order, each as the function that starts it. The first one is running. */
  readonly #queues = new Map<string, Set<() => void>>()
  readonly #losers: LoserQueues
  #locks: Locks | undefined
  #hasSeenConflict = false

  constructor(group: Group, state: string) {
    this.#group = group
    this.#state = state
    this.#losers = new LoserQueues(group, group.hasLocks ? TURN_MS : BYZANTINE_TURN_MS)
  }

  /** Repeats `attempt` until it returns true. Without competition, the first attempt begins within this call. */
  async run(key: string, attempt: () => Promise<boolean>, signal: AbortSignal | undefined): Promise<void> {
    const queue = this.#queues.get(key) ?? new Set()
    const turn = deferred<void>()
    this.#queues.set(key, queue.add(turn.resolve))
    try {
      if (queue.size > 1) await abortable(turn.promise, signal)
      await this.#compete(key, attempt, signal)
    } finally {
      queue.delete(turn.resolve)
      const [next] = queue
      if (next === undefined) this.#queues.delete(key)
      else next()
    }
  }

  /** A conditional write has arrived. If it has failed, its member may ask for a turn. */
  decided(key: string, ifIndex: number | undefined, from: Member, isWritten: boolean): void {
    const losers = this.#losers
    this.#hasSeenConflict ||= !isWritten && this.#group.hasLocks && from.incarnation !== this.#group.self.incarnation
    if (isWritten) losers.won(key, from.name)
    // An `add` does not try again.
    else if (ifIndex !== 0 && (this.#queues.has(key) || losers.has(key))) losers.lost(key, from.name)
  }

  async #compete(key: string, attempt: () => Promise<boolean>, signal: AbortSignal | undefined): Promise<void> {
    if (this.#hasSeenConflict && this.#locks === undefined) {
      this.#hasSeenConflict = false
      this.#openLocks().catch(error => report(this.#group, 'cannot open the locks', error))
    }
    const lock = `tutti/${this.#state}/${key}`
    const race = async (): Promise<boolean> => {
      if (this.#losers.has(key)) await this.#losers.turn(key, signal)
      else if (this.#locks?.isClaimed(lock)) await this.#losers.yieldTurn(key, signal)
      return attempt()
    }
    if (await race()) return
    const problem = `an update of ${key} in the ${this.#state} has lost a race with another write, and has not finished since`
    const remedy = `${problem}: check the network, or let fewer members write that key`
    await this.#group.watchTask(this.#retry(lock, race, attempt, signal), remedy, 'conflict')
  }

  async #retry(
    lock: string,
    race: () => Promise<boolean>,
    attempt: () => Promise<boolean>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    for (let losses = 1; losses < OPTIMISTIC_ATTEMPTS || !this.#group.hasLocks; losses++) if (await race()) return
    const locks = await abortable(this.#openLocks(), signal)
    const repeat = async () => {
      while (!(await attempt()));
    }
    await locks.call(lock, repeat, signal)
  }

  async #openLocks(): Promise<Locks> {
    this.#locks = await locksOf(this.#group)
    return this.#locks
  }
}
