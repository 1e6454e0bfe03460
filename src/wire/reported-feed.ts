// The parts of a report about subscriptions with `from`: how far they are behind, and how far back the log reaches.
import {
  type FeedStats,
  HISTORY_STATES,
  type HistoryStats,
  type MemberReport,
  type SubscriptionStats,
} from '../base/types.js'
import type { tutti } from './generated/control.js'
import { isCount, shortened } from './reported-delays.js'

type ReportedFeed = Pick<MemberReport, 'history' | 'subscriptions' | 'subscriptionsOmitted'>

const SUBSCRIPTIONS_MAX = 16

/** The part of the stats that a report has. @param omitted  the number of subscriptions that `feed` lacks already */
export function reportedFeed(feed: FeedStats | undefined, omitted = 0): ReportedFeed {
  const { history, subscriptions: all = [] } = feed ?? {}
  const subscriptions = all
    .slice(0, SUBSCRIPTIONS_MAX)
    .map(({ bus, pattern, behind }) => ({ bus: shortened(bus), pattern: shortened(pattern), behind }))
  const subscriptionsOmitted = omitted + all.length - subscriptions.length
  return {
    ...(history && { history }),
    ...(subscriptions.length > 0 && { subscriptions }),
    ...(subscriptionsOmitted > 0 && { subscriptionsOmitted }),
  }
}

/** Leaves out what is malformed. */
export function decodeFeed({ history, subscriptions, subscriptionCount }: tutti.Surveyed.$Properties): ReportedFeed {
  const valid = (subscriptions ?? []).flatMap(({ bus, pattern, behind }): SubscriptionStats[] =>
    isCount(behind ?? 0) ? [{ bus: bus ?? '', pattern: pattern ?? '', behind: behind ?? null }] : [],
  )
  const omitted = Math.max(0, (subscriptionCount ?? 0) - valid.length)
  return reportedFeed({ history: history ? decodeHistory(history) : null, subscriptions: valid }, omitted)
}

export const encodeHistory = (history: HistoryStats): tutti.ReportedHistory.$Properties => ({
  ...history,
  state: HISTORY_STATES.indexOf(history.state),
})

function decodeHistory({ index, ageMs, keptBytes, state }: tutti.ReportedHistory.$Properties): HistoryStats | null {
  const history = { index: index ?? 0, ageMs: ageMs ?? null, keptBytes: keptBytes ?? 0 }
  const isValid = Object.values(history).every(value => isCount(value ?? 0)) && (state ?? 0) < HISTORY_STATES.length
  return isValid ? { ...history, state: HISTORY_STATES[state ?? 0] } : null
}
