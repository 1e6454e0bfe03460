import type { DeliveredEvent, StateEvent } from '../base/delivery.js'
import type { MemberContext } from '../runtime/context.js'
import type { ServiceRegistry } from '../runtime/service-registry.js'
import type { AgreedView } from '../wire/view-codec.js'

/** Notices when this member's lineage gives way after the application has relied on it. */
export class MergeLosses {
  readonly #hasState: boolean
  readonly #registry: ServiceRegistry
  readonly #report: (view: AgreedView) => void
  #view: AgreedView | undefined
  /** Since its last merge or exclusion, the application has got something that another lineage would lack. */
  #isAtStake = false

  /** @param report  gets the last view of the lineage */
  constructor({ options }: MemberContext, registry: ServiceRegistry, report: (view: AgreedView) => void) {
    this.#hasState = options.state !== undefined
    this.#registry = registry
    this.#report = report
  }

  onBatch(batch: readonly (DeliveredEvent | StateEvent)[]): void {
    for (const event of batch) {
      if (event.type === 'messages') {
        const changesState = this.#hasState && event.channel === 0
        this.#isAtStake ||= changesState || (event.safe !== false && !this.#registry.has(event.channel))
      } else if (event.type === 'state') this.#isAtStake ||= event.provider !== null && event.view.hasMessages === true
      else if (event.type === 'view') this.#onView(event.agreed)
      else if (event.type === 'excluded') this.#end()
      else if (event.type === 'merged' && !event.won) this.#onGivenWay()
    }
  }

  /** Sends that have resolved are lost with the view. */
  onLost(): void {
    this.#isAtStake = true
  }

  #onView(view: AgreedView): void {
    // If survivors give way later, others have gone on without them, and each side lacks messages of the other.
    this.#isAtStake ||= this.#view !== undefined && this.#view.lineage !== view.lineage
    this.#view = view
  }

  /** Logs report their losses with 'reset', and `partition: 'continue'` asks for two histories. */
  #onGivenWay(): void {
    const view = this.#view
    if (this.#isAtStake && view !== undefined && !view.logged && !view.continues) this.#report(view)
    this.#end()
  }

  #end(): void {
    this.#view = undefined
    this.#isAtStake = false
  }
}
