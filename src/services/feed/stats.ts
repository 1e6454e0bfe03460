import type { Extent, Position } from '../../base/archive.js'
import type { HistoryStats, SubscriptionStats } from '../../base/types.js'
import type { Tailer } from './tailer.js'

export function historyStatsOf(extent: Extent | undefined, timeOfDayMs: number): HistoryStats | null {
  if (extent === undefined) return null
  const { index, sinceMs, keptBytes } = extent
  // Another server's clock may have given the time.
  return { index, ageMs: sinceMs === undefined ? null : Math.max(0, Math.round(timeOfDayMs - sinceMs)), keptBytes }
}

/** One whose distance is unknown comes first, because it may be the one that is stuck. */
export function subscriptionStatsOf(tailers: Iterable<Tailer>, durable: Position | undefined): SubscriptionStats[] {
  const stats = [...tailers].flatMap(({ selection: { bus }, position }) => {
    const behind = durable && position ? Math.max(0, durable.index - position.index) : null
    return bus ? { bus: bus.name, pattern: bus.pattern, behind } : []
  })
  return stats.sort((a, b) => (b.behind ?? Number.MAX_SAFE_INTEGER) - (a.behind ?? Number.MAX_SAFE_INTEGER))
}
