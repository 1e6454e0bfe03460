import type { DeliveredEvent, StateEvent } from '../../base/delivery.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import type { Durability } from '../../services/durability.js'
import { isRolledBack, keeps } from '../../wire/ancestry.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { Diagnostics } from './diagnostics.js'

/**
 * Notices when a member without a log joins a group that may lack messages which that member has delivered. A member
 * with a log learns this from its log. One without has only the views to go by.
 */
export class ClientHistory implements MemberPart {
  readonly #durability: Durability
  readonly #diagnostics: Diagnostics
  #view: AgreedView | undefined
  /** The last message that this member has delivered in a group with logs. */
  #lastIndex = 0
  #lastView: AgreedView | undefined
  /** The last of those messages that is known to be committed. An ordinary power cut can remove later ones. */
  #committedIndex = 0

  constructor(durability: Durability, diagnostics: Diagnostics) {
    this.#durability = durability
    this.#diagnostics = diagnostics
  }

  onBatch(batch: readonly (DeliveredEvent | StateEvent)[]): void {
    for (let i = 0; i < batch.length; i++) {
      const event = batch[i]
      if (event.type === 'view') this.#onView(event)
      else if (this.#view?.logged && event.type === 'messages' && event.index !== undefined) {
        this.#lastIndex = event.index + event.count - 1
        this.#lastView = this.#view
      }
    }
  }

  onStintEnded(): void {
    if (this.#lastView === undefined) return
    this.#committedIndex = Math.max(this.#committedIndex, Math.min(this.#durability.index, this.#lastIndex))
  }

  #onView(event: ViewEvent): void {
    const [view, former] = [event.agreed, this.#lastView]
    this.#view = view
    if (former === undefined) return
    if (keeps(view, former, this.#lastIndex) && !isRolledBack(event, former, this.#committedIndex)) return
    this.#lastView = undefined
    this.#committedIndex = 0
    this.#diagnostics.onHistoryLost(view, former)
  }
}
