import type { Group } from 'tutti'
import { listenTo } from './shared-listeners.js'

/** The group has no event for an outage that begins while the member has no lease. */
const POLL_MS = 50

/** Calls `began` whenever the member stops reaching a quorum. Returns a function that ends this. */
export function watchOutages(group: Group, began: () => void): () => void {
  let hasLease = group.hasQuorum
  let hasReached = group.internals.reachesQuorum
  let isPolling = false
  let isOver = false
  const look = (): void => {
    const hadReached = hasReached
    hasReached = group.internals.reachesQuorum
    if (hadReached && !hasReached) began()
    if (hasLease || isPolling) return
    isPolling = true
    group.internals.after(POLL_MS, () => {
      isPolling = false
      if (!isOver) look()
    })
  }
  const leaseChanged = (hasQuorum: boolean): void => {
    hasLease = hasQuorum
    look()
  }
  const stopListening = listenTo(group, 'quorum', leaseChanged)
  look()
  return () => {
    isOver = true
    stopListening()
  }
}
