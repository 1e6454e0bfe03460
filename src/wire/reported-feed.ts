// The parts of a report about subscriptions with `from`: how far they are behind, and how far back the log reaches.
import type { FeedStats, HistoryStats, MemberReport, SubscriptionStats } from '../base/types.js'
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

function decodeHistory({ index, ageMs, keptBytes }: tutti.ReportedHistory.$Properties): HistoryStats | null {
  const history = { index: index ?? 0, ageMs: ageMs ?? null, keptBytes: keptBytes ?? 0 }
  return Object.values(history).every(value => isCount(value ?? 0)) ? history : null
}
