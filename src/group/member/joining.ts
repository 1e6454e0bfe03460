import { invariant } from '../../base/errors.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { EventQueue } from '../../runtime/event-queue.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import type { ServiceRegistry } from '../../runtime/service-registry.js'
import { awaitsSeat, isFullMember } from '../../wire/topology.js'
import type { Diagnostics } from '../advice/diagnostics.js'
import { lacksMembers } from '../advice/pending-call.js'
import { awaitedNeighbours, type ModeServices } from '../mode.js'
import type { Leaving } from './leaving.js'

interface JoiningMember {
  readonly context: MemberContext
  readonly registry: ServiceRegistry
  readonly services: ModeServices
  readonly diagnostics: Diagnostics
  readonly leaving: Leaving
}

/** Decides when `join` resolves. */
export class Joining implements MemberPart {
  readonly #member: JoiningMember
  readonly #events: EventQueue
  readonly #resolve: () => void
  /** The stint has a view, with enough members for `join` to resolve. */
  #hasMembers = false
  /** The installed view gives this member a vote, or makes it a follower. */
  #isFullMember = false

  /** @param events  the queue of the group */
  constructor(member: JoiningMember, events: EventQueue, resolve: () => void) {
    this.#member = member
    this.#events = events
    this.#resolve = resolve
  }

  onView({ agreed }: ViewEvent): void {
    const { options, rank } = this.#member.context
    this.#hasMembers = !lacksMembers(options, agreed)
    this.#isFullMember = rank >= 0 && isFullMember(agreed, rank) && !awaitsSeat(agreed, rank)
  }

  onStintEnded(): void {
    this.#hasMembers = false
  }

  /** Resolves `join` if it still waits, and all of its conditions hold. */
  review(): void {
    if (!this.#member.context.lifecycle.hasJoined && this.#isReady()) this.#complete()
  }

  #isReady(): boolean {
    const { context, services, leaving } = this.#member
    if (context.lifecycle.isClosed || leaving.isRefused || !this.#hasMembers) return false
    // In a group with logs, a member without one never votes.
    const neverVotes = !context.options.voter || (context.engine.isLogged && !context.hasLog)
    const hasData = services.transfer.provider === undefined && awaitedNeighbours(context, services) === undefined
    return hasData && (this.#isFullMember || neverVotes)
  }

  #complete(): void {
    const { context, registry, diagnostics } = this.#member
    invariant(context.view !== null, 'a member has a view when `join` resolves')
    context.lifecycle.onJoined()
    this.#events.begin()
    this.#resolve()
    // One turn later, the application has added its listeners. The simulator would run the callback in this turn,
    // before any promise.
    queueMicrotask(() =>
      context.clock.defer(() => {
        registry.onJoined()
        diagnostics.onJoined()
      }),
    )
  }
}
