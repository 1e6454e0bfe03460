import type { Group } from 'tutti'
import type { LanTally } from './tally.js'

/** Sends numbered messages at that rate, or as fast as the group takes them, until the returned function is called. */
export function sendLoad(group: Group, tally: LanTally, sender: number, perSecond: number | undefined): () => void {
  const startMs = performance.now()
  const offerDue = (): void => {
    const due = perSecond === undefined ? Number.POSITIVE_INFINITY : (perSecond * (performance.now() - startMs)) / 1_000
    while (tally.sent < due && group.offer(tally.next(sender))) tally.sent++
  }
  const timer = perSecond === undefined ? undefined : setInterval(offerDue, Math.max(1, 500 / perSecond))
  group.on('drain', offerDue)
  offerDue()
  return () => {
    clearInterval(timer)
    group.off('drain', offerDue)
  }
}
