import { invariant } from '../base/errors.js'
import type { ViewEvent } from '../base/types.js'
import type { AgreedView } from '../wire/view-codec.js'

/**
 * An unbroken sequence of a member's views. It ends when the member is excluded, gives up its lineage or closes. State
 * that must not reach the next stint ends with `signal`, or in `Service.abandon`.
 */
export class Stint {
  /** The last view that all services have seen; null before the first. */
  view: AgreedView | null = null
  readonly #ended = new AbortController()
  readonly signal: AbortSignal = this.#ended.signal

  onView(event: ViewEvent): void {
    const { agreed, change } = event
    // A member of a Byzantine group gets its view again when it skips to a checkpoint.
    invariant(this.view ? agreed.id >= this.view.id : change.stayed.length === 0, 'services see views in order')
    this.view = agreed
  }

  /** @param lineage  the one that the engine has left, unless the member closes */
  end(lineage = this.view?.lineage ?? null): void {
    invariant(
      lineage === (this.view?.lineage ?? null),
      'a stint ends once, after its last view and before the next one',
    )
    this.#ended.abort()
  }
}
