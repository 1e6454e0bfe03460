import type { DeliveredEvent, StateEvent } from '../base/delivery.js'
import { keeps } from '../wire/ancestry.js'
import type { AgreedView } from '../wire/view-codec.js'

/**
 * Notices when a member without a log joins a group that may lack messages which that member has delivered. A member
 * with a log learns this from its log. One without has only the views to go by.
 */
export class ClientHistory {
  readonly #onLoss: (view: AgreedView, former: AgreedView) => void
  #view: AgreedView | undefined
  /** The last message that this member has delivered in a group with logs. */
  #lastIndex = 0
  #lastView: AgreedView | undefined

  constructor(onLoss: (view: AgreedView, former: AgreedView) => void) {
    this.#onLoss = onLoss
  }

  onBatch(batch: readonly (DeliveredEvent | StateEvent)[]): void {
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (event.type === 'view') this.#onView(event.agreed)
      else if (this.#view?.logged && event.type === 'messages' && event.index !== undefined) {
        this.#lastIndex = event.index + event.count - 1
        this.#lastView = this.#view
      }
    }
  }

  #onView(view: AgreedView): void {
    this.#view = view
    const former = this.#lastView
    if (former === undefined || keeps(view, former, this.#lastIndex)) return
    this.#lastView = undefined
    this.#onLoss(view, former)
  }
}
