import type { Group, Replica } from 'tutti'
import { isLost } from '../../base/errors.js'
import type { BrokerChange, BrokerState } from '../../services/machines/mqtt/broker-state.js'

interface PendingChange {
  change: BrokerChange
  readonly isVoid: (() => boolean) | undefined
  readonly result: PromiseWithResolvers<void>
}

/**
 * Sends a broker's changes in order, and repeats those that an exclusion interrupts. aedes does not wait for many of
 * them, so nobody else would repeat them.
 *
 * The changes go out in rounds, as in go-back-N. A round breaks off when the member's stint ends or a change is lost.
 * Once all its attempts have ended, the next round begins with the first change that is left.
 */
export class ChangeQueue {
  readonly #group: Group
  readonly #replica: Replica<BrokerState, BrokerChange>
  readonly #changes = new Set<PendingChange>()
  #attemptCount = 0
  /** The stint of this round. Undefined after a loss. */
  #stint: object | undefined

  constructor(group: Group, replica: Replica<BrokerState, BrokerChange>) {
    this.#group = group
    this.#replica = replica
  }

  get pending(): BrokerChange[] {
    return Array.from(this.#changes, ({ change }) => change)
  }

  get #isBrokenOff(): boolean {
    return this.#stint !== this.#group.internals.stint
  }

  /** @param isVoid  is asked with a current copy before each attempt. If it returns true, the call resolves unsent */
  send(change: BrokerChange, isVoid?: () => boolean): Promise<void> {
    const pending = { change, isVoid, result: Promise.withResolvers<void>() }
    this.#changes.add(pending)
    if (this.#attemptCount === 0) this.#beginRound()
    else if (!this.#isBrokenOff) void this.#attempt(pending)
    return pending.result.promise
  }

  /** Resolves when the changes so far have been applied or have failed. */
  async settled(): Promise<void> {
    await Promise.allSettled(Array.from(this.#changes, ({ result }) => result.promise))
  }

  #beginRound(): void {
    this.#stint = this.#group.internals.stint
    for (const pending of this.#changes) void this.#attempt(pending)
  }

  async #attempt(pending: PendingChange): Promise<void> {
    let isPostponed = false
    const isObsolete = (): boolean => {
      isPostponed = this.#isBrokenOff
      return isPostponed || pending.isVoid?.() === true
    }
    this.#attemptCount++
    try {
      await this.#replica.send(pending.change, { isObsolete })
      if (!isPostponed) this.#remove(pending).resolve()
    } catch (error) {
      if (isLost(error)) {
        this.#stint = undefined
        pending.change = remainderOf(pending.change, this.#replica.state)
      } else this.#remove(pending).reject(error)
    }
    if (--this.#attemptCount === 0) this.#beginRound()
  }

  #remove(pending: PendingChange): PromiseWithResolvers<void> {
    this.#changes.delete(pending)
    return pending.result
  }
}

/** What to repeat of a change that the group may have applied. A message must not enter a queue twice. */
function remainderOf(change: BrokerChange, { sessions }: BrokerState): BrokerChange {
  if (change[0] !== 'enqueue') return change
  const [, clientIds, packet] = change
  const lacksIt = (clientId: string): boolean => {
    // A queue has the messages of each broker in order.
    const last = sessions
      .get(clientId)
      ?.outgoing.findLast(
        ({ brokerId, brokerCounter = 0 }) => brokerId === packet.brokerId && brokerCounter <= packet.brokerCounter!,
      )
    return last === undefined || last.brokerCounter !== packet.brokerCounter
  }
  return ['enqueue', clientIds.filter(lacksIt), packet]
}
