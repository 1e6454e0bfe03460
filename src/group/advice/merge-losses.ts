import type { DeliveredEvent, Delivery, StateEvent } from '../../base/delivery.js'
import type { ViewEvent } from '../../base/types.js'
import type { EngineEvent } from '../../protocol/contract/events.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import type { ServiceRegistry } from '../../runtime/service-registry.js'
import type { ReplicaManager } from '../../services/replica/manager.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { Diagnostics } from './diagnostics.js'

/**
 * Notices what a merge costs when this member's lineage gives way. Replicated states and the option `state` report
 * their own losses when they are replaced.
 */
export class MergeLosses implements MemberPart {
  readonly #context: MemberContext
  readonly #services: ServiceRegistry
  readonly #replicas: ReplicaManager | undefined
  readonly #diagnostics: Diagnostics
  /** Only this member has received a message of the application. Logs and `partition: 'continue'` are exempt. */
  #hasSentAlone = false
  /**
   * - `joined`: this member has joined or founded its lineage.
   * - `split`: it has continued the group as a survivor. If it gives way now, the others were alive.
   * - `returning`: it has given way without a loss, and waits for the first view of the others.
   */
  #phase: 'joined' | 'split' | 'returning' = 'joined'
  #view: AgreedView | undefined
  /** Since its last merge or exclusion, the application has relied on something that another lineage would lack. */
  #isAtStake = false

  /** @param replicas  undefined in a Byzantine group */
  constructor(
    context: MemberContext,
    services: ServiceRegistry,
    replicas: ReplicaManager | undefined,
    diagnostics: Diagnostics,
  ) {
    this.#context = context
    this.#services = services
    this.#replicas = replicas
    this.#diagnostics = diagnostics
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

  /** A leaver's writes are lost with it. In a merge only messages count, because states report their own losses. */
  onEvent(event: EngineEvent): void {
    if (event.type !== 'overlooked') return
    const hasMerged = event.outcome === 'merged'
    const isLoss = hasMerged ? this.#hasSentAlone : this.#context.engine.counters.messagesOut > 0
    if (isLoss) this.#diagnostics.onOverlooked(event.at, hasMerged)
  }

  /** Sends that have resolved are lost with the view. */
  onLost(): void {
    this.#isAtStake = true
  }

  #onMessages(event: Delivery): void {
    this.#isAtStake ||= (event.safe !== false || this.#phase === 'split') && !this.#services.has(event.channel)
    const view = this.#view
    if (view?.members.length === 1 && !view.logged && !view.continues)
      this.#hasSentAlone ||= !this.#services.has(event.channel)
  }

  #onView({ agreed, hasUnstableTail }: ViewEvent): void {
    if (this.#phase === 'returning') {
      this.#phase = 'joined'
      if (agreed.hasMessages) this.#diagnostics.onReturned()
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
    const isLoss = this.#isAtStake || (isSplit && this.#replicas?.hasGranted === true)
    if (isLoss && this.#context.lifecycle.hasJoined) this.#diagnostics.onGivenWay(view)
    this.#end(isSplit && !isLoss ? 'returning' : 'joined')
  }

  #end(phase: 'joined' | 'returning'): void {
    this.#phase = phase
    this.#view = undefined
    this.#isAtStake = false
  }
}
