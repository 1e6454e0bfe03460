import type { MemberReport, ReportedSeat, Standing } from '../../base/types.js'
import { allSeats } from '../../wire/seats.js'
import { awaitsStakeholders } from '../../wire/stakeholders.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { MembershipOptions } from './effects.js'
import type { InstalledView } from './installed-view.js'

/**
 * What an operator must know of a member to choose the one that re-forms the group.
 * @param lineage  the last one that it was in
 */
export function standingOf(
  options: MembershipOptions,
  installed: InstalledView | null,
  lineage: string | null,
): Standing {
  const isProvisional = installed !== null && isUnused(installed.view, installed.streams.index)
  // A provisional lineage can still have state, which a survivor or an excluded member has brought along.
  const isBlank =
    isProvisional &&
    !options.hasChanges() &&
    !(awaitsStakeholders(installed.view) && options.confirmations.last.token > 0)
  return {
    hasQuorum: installed?.hasQuorum === true && !isProvisional,
    isWitness: options.profile.role === 'witness',
    history: isBlank || options.profile.role === 'non-voter' ? null : historyOf(options, installed, lineage),
  }
}

function historyOf(
  { self, persisted, decisions }: MembershipOptions,
  installed: InstalledView | null,
  lineage: string | null,
): Standing['history'] {
  if (persisted !== undefined) {
    const { view, index } = persisted.reformBase
    if (view === undefined || isUnused(view, index)) return null
    return { lineage: view.lineage, era: view.era, view: view.id, index, isLogged: true }
  }
  if (lineage === null || !decisions.wasFullMember) return null
  // The state of a member that rejoins is older than that of any view.
  const isCurrent = installed !== null && continuesHistory(installed.view) && self.state !== 'awaited'
  const [view, index] = isCurrent ? [installed.view.id, installed.streams.index] : [0, 0]
  return { lineage, era: 0, view, index, isLogged: false }
}

/** A lineage of survivors has the group's history, although it is provisional until all servers are back. */
const continuesHistory = (view: AgreedView): boolean =>
  view.expect === 0 || (awaitsStakeholders(view) && view.ancestors !== undefined)

/** The lineage is provisional, so no application has relied on it. */
const isUnused = ({ expect, logged }: AgreedView, index: number): boolean => expect > 0 && !(logged && index > 0)

/** The seats of this member's view, or of the last view in its log. */
export function reportedSeats(
  { persisted, profile }: MembershipOptions,
  installed: InstalledView | null,
): Pick<MemberReport, 'seat' | 'seats'> {
  const view = installed?.view ?? persisted?.last?.view
  if (view?.seats === undefined) return {}
  const seats = allSeats(view).map(({ id, name }): ReportedSeat => {
    const holder = installed?.view.members.find(
      ({ seat }, rank) => seat === id && !installed.detector.suspects.has(rank),
    )
    const member = holder === undefined ? 'absent' : holder.voter ? 'voting' : 'receiving'
    return { id, name, member, isFormer: !view.seats!.some(seat => seat.id === id) }
  })
  return profile.seat === undefined ? { seats } : { seats, seat: profile.seat }
}
