import type { Group } from 'tutti'
import { abortable, onAbort } from '../../base/async.js'

/** Stands for any member, in place of a name. */
const ANYONE = ''

interface Queue {
  /** Names of the members whose last write has lost, in the order of their first loss. */
  readonly losers: string[]
  /** Resolves when the first of them has had its turn. */
  readonly turn: PromiseWithResolvers<void>
}

/**
 * Makes updates fair without further messages. The member nearest to the sequencer, or the first by rank in a Byzantine
 * group, would win every race. But all members see each conditional write that loses, and let those members go first,
 * in the order of their losses.
 */
export class LoserQueues {
  readonly #group: Group
  readonly #turnMs: number
  /** By key. */
  readonly #queues = new Map<string, Queue>()

  /** @param turnMs  how long a member that has lost keeps its turn. It may have given up, or be faulty */
  constructor(group: Group, turnMs: number) {
    this.#group = group
    this.#turnMs = turnMs
  }

  has(key: string): boolean {
    return this.#queues.has(key)
  }

  onLost(key: string, member: string): void {
    const queue = this.#queues.get(key)
    if (queue === undefined) this.#begin(key, [member])
    else if (!queue.losers.includes(member)) queue.losers.push(member)
  }

  onWon(key: string, member: string): void {
    const losers = this.#queues.get(key)?.losers ?? []
    if (losers[0] === member || losers[0] === ANYONE) this.#pass(key)
    else if (losers.includes(member)) losers.splice(losers.indexOf(member), 1)
  }

  /** Waits once for every member that has lost before this one. */
  async turn(key: string, signal: AbortSignal | undefined): Promise<void> {
    for (let turns = this.#queues.get(key)?.losers.length ?? 0; turns > 0; turns--) {
      const queue = this.#queues.get(key)
      if (queue === undefined || queue.losers[0] === this.#group.self.name || this.#group.signal.aborted) break
      // No timer fires after this member has left. The attempt then fails.
      const detach = onAbort(this.#group.signal, () => queue.turn.resolve())
      await abortable(queue.turn.promise, signal).finally(detach)
    }
  }

  /** Waits for the next write of any other member. Only for a key without losers. */
  yieldTurn(key: string, signal: AbortSignal | undefined): Promise<void> {
    this.#begin(key, [ANYONE])
    return this.turn(key, signal)
  }

  #begin(key: string, losers: string[]): void {
    const queue: Queue = { losers, turn: Promise.withResolvers<void>() }
    this.#queues.set(key, queue)
    this.#group.internals.after(this.#turnMs, () => this.#queues.get(key) === queue && this.#pass(key))
  }

  #pass(key: string): void {
    const { losers, turn } = this.#queues.get(key)!
    if (losers.length > 1) this.#begin(key, losers.slice(1))
    else this.#queues.delete(key)
    turn.resolve()
  }
}
