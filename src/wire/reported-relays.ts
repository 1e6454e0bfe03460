// The part of a report that says which clients talk through a server.
import type { MemberReport } from '../base/types.js'
import type { tutti } from './generated/control.js'
import { MEMBERS_MAX } from './limits.js'

type ReportedRelays = Pick<MemberReport, 'relayed' | 'relayedOmitted'>

/** Each relayed client says so in its own report, so a few names are enough. */
const NAMES_MAX = 8

/** The part of `Stats.relayed` that a report has. @param count  the length of the whole list */
export function reportedRelays(names: readonly string[] = [], count = names.length): ReportedRelays {
  const relayed = names.slice(0, NAMES_MAX)
  if (count === 0) return {}
  return { relayed, ...(count > relayed.length && { relayedOmitted: count - relayed.length }) }
}

export const decodeRelays = ({ relayed, relayedCount }: tutti.Surveyed.$Properties): ReportedRelays =>
  reportedRelays(relayed ?? [], Math.min(relayedCount ?? 0, MEMBERS_MAX))
