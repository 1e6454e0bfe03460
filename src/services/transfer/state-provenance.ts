import type { DeliveredEvent } from '../../base/delivery.js'
import type { ViewEvent } from '../../base/types.js'
import { follows } from '../../wire/ancestry.js'
import type { AgreedView } from '../../wire/view-codec.js'

/** Knows from which views the application's `state` has its changes, and so whether a snapshot lacks some of them. */
export class StateProvenance {
  /** Whether the application has got `merged` since its state last belonged to a view. */
  hasMerged = false
  /** The last view that the application has got. */
  lastView: ViewEvent | undefined
  /** The last view in which the state has changed. */
  #changedIn: AgreedView | undefined

  /** These events go to the application. */
  onEvents(events: readonly DeliveredEvent[]): void {
    for (const event of events) {
      if (event.type === 'messages') this.#changedIn = this.lastView?.agreed
      else if (event.type === 'merged') this.hasMerged ||= !event.won
      else if (event.type === 'view') {
        this.lastView = event
        this.hasMerged = false
        // The last messages of the view before may now exist only in this lineage.
        if (event.hasUnstableTail && this.#changedIn !== undefined) this.#changedIn = event.agreed
      }
    }
  }

  /** A snapshot from before `view` has replaced the state. Returns whether it may lack changes of the former state. */
  replace(view: AgreedView): boolean {
    const former = this.#changedIn
    // The snapshot has the changes of the views before this one.
    this.#changedIn = view.hasMessages && { ...view, id: view.id - 1 }
    // A lineage that this member has continued with its own state has those changes too.
    return former !== undefined && ![former, this.lastView?.agreed ?? former].some(earlier => follows(view, earlier))
  }
}
