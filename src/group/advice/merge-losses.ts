import type { DeliveredEvent, Delivery, StateEvent } from '../../base/delivery.js'
import type { ViewEvent } from '../../base/types.js'
import type { AgreedView } from '../../wire/view-codec.js'

export interface MergeHost {
  /** Whether that channel belongs to a protocol, and not to the application. */
  isReserved(channel: number): boolean
  /** Whether this member's lineage has a lock holder, or has granted a lock or a run-once key. */
  hasGranted(): boolean
  /** The lineage of that view has given way after the application had relied on it. */
  onLoss(view: AgreedView): void
  /** This member has lost nothing, but the group has gone on without it. */
  onMissed(): void
}

/**
 * Notices what a merge costs when this member's lineage gives way. Replicated states and the option `state` report
 * their own losses when they are replaced.
 */
export class MergeLosses {
  /** Only this member has received a message of the application. Logs and `partition: 'continue'` are exempt. */
  hasSentAlone = false
  readonly #host: MergeHost
  /**
   * - `joined`: this member has joined or founded its lineage.
   * - `split`: it has continued the group as a survivor. If it gives way now, the others were alive.
   * - `returning`: it has given way without a loss, and waits for the first view of the others.
   */
  #phase: 'joined' | 'split' | 'returning' = 'joined'
  #view: AgreedView | undefined
  /** Since its last merge or exclusion, the application has relied on something that another lineage would lack. */
  #isAtStake = false

  constructor(host: MergeHost) {
    this.#host = host
  }

  onBatch(batch: readonly (DeliveredEvent | StateEvent)[]): void {
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (event.type === 'messages') this.#onMessages(event)
      else if (event.type === 'view') this.#onView(event)
      else if (event.type === 'excluded') this.#end('joined')
      else if (event.type === 'merged' && !event.won) this.#onGivenWay()
    }
  }

  /** Sends that have resolved are lost with the view. */
  onLost(): void {
    this.#isAtStake = true
  }

  #onMessages(event: Delivery): void {
    this.#isAtStake ||= (event.safe !== false || this.#phase === 'split') && !this.#host.isReserved(event.channel)
    const view = this.#view
    if (view?.members.length === 1 && !view.logged && !view.continues)
      this.hasSentAlone ||= !this.#host.isReserved(event.channel)
  }

  #onView({ agreed, hasUnstableTail }: ViewEvent): void {
    if (this.#phase === 'returning') {
      this.#phase = 'joined'
      if (agreed.hasMessages) this.#host.onMissed()
    } else if (this.#view !== undefined && this.#view.lineage !== agreed.lineage) {
      this.#phase = 'split'
      this.#isAtStake ||= hasUnstableTail
    }
    this.#view = agreed
  }

  /** Logs report their losses with 'reset', and `partition: 'continue'` asks for two histories. */
  #onGivenWay(): void {
    const view = this.#view
    if (view === undefined || view.logged || view.continues) return this.#end('joined')
    const isSplit = this.#phase === 'split'
    // After a split, the other side may have granted the same lock or run-once key.
    const isLoss = this.#isAtStake || (isSplit && this.#host.hasGranted())
    if (isLoss) this.#host.onLoss(view)
    this.#end(isSplit && !isLoss ? 'returning' : 'joined')
  }

  #end(phase: 'joined' | 'returning'): void {
    this.#phase = phase
    this.#view = undefined
    this.#isAtStake = false
  }
}
