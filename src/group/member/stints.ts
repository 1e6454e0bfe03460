import type { ExclusionReason } from '../../base/types.js'
import type { EngineEvent } from '../../protocol/contract/events.js'
import type { MemberEngine } from '../../protocol/engine/member-engine.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Dispatcher } from '../../runtime/dispatcher.js'
import type { MemberParts } from '../../runtime/member-parts.js'
import type { SendManager } from '../../runtime/send-manager.js'
import type { ServiceRegistry } from '../../runtime/service-registry.js'
import { Stint } from '../../runtime/stint.js'
import type { Diagnostics } from '../advice/diagnostics.js'
import type { Unreplayed } from '../advice/exclusion-warning.js'
import type { ModeServices } from '../mode.js'
import type { Leaving } from './leaving.js'
import type { OpenChannels } from './open-channels.js'
import type { WindDown } from './wind-down.js'

/** What a member that has lost its view needs to go on. */
export interface ContinuingMember {
  readonly context: MemberContext
  readonly channels: OpenChannels
  readonly sends: SendManager
  readonly registry: ServiceRegistry
  readonly services: ModeServices
  readonly parts: MemberParts
  readonly dispatcher: Dispatcher
  readonly diagnostics: Diagnostics
  readonly windDown: WindDown
  readonly leaving: Leaving
  /** @param past  the engine of the incarnation that the group has excluded */
  newEngine(past: MemberEngine): MemberEngine
}

/** Ends the member's `Stint`, and begins the next one. The engine has given up its lineage, or was excluded. */
export function endStint(
  { context, parts, registry }: ContinuingMember,
  { lineage, isStale }: Extract<EngineEvent, { type: 'abandoned' | 'excluded' }>,
  exclusion?: ExclusionReason,
): void {
  context.stint.end(lineage)
  context.stint = new Stint()
  context.lifecycle.renew(exclusion)
  parts.onStintEnded(isStale)
  registry.abandon(isStale)
  context.journal?.undoReplacement()
}

/** The group has excluded the member, which rejoins as a new incarnation. Its port may have moved. */
export function rejoin(member: ContinuingMember, event: Extract<EngineEvent, { type: 'excluded' }>): void {
  const { context, sends, services, dispatcher, diagnostics, windDown, leaving } = member
  const { reason } = event
  const unreplayed = unreplayedBy(member)
  const hasCatchUp = context.hasHistory && windDown.readers.hasSubscriptions
  sends.hasUnconfirmed = false
  // The next engine begins from the log, which must not be half that of another member.
  context.journal?.undoReplacement()
  const engine = member.newEngine(context.engine)
  const { incarnation } = engine.self
  context.driver.restart(engine)
  // This comes after the restart, so that services see that this member has no view.
  endStint(member, event, reason)
  diagnostics.onExcluded(incarnation, reason, unreplayed, hasCatchUp)
  context.waits.begin()
  services.transfer.abandon()
  if (context.lifecycle.isLeaving) leaving.depart()
  dispatcher.deliver([{ type: 'excluded', incarnation, reason }], false)
  if (reason === 'slow') windDown.readers.onExcludedAsSlow()
}

function unreplayedBy({ context, channels, sends }: ContinuingMember): Unreplayed | undefined {
  if (!context.hasLog || !context.engine.isLogged) return undefined
  return { channels: [...channels.byTag.values()].map(({ name }) => name), hasUnconfirmed: sends.hasUnconfirmed }
}
