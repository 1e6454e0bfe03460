import type { Group } from 'tutti'

/** The group has no event for an outage that begins while the member has no lease. */
const POLL_MS = 50

/** Calls `began` whenever the member stops reaching a quorum. Returns a function that ends this. */
export function watchOutages(group: Group, began: () => void): () => void {
  let { hasQuorum: hasLease, reachesQuorum: hasReached } = group
  let isPolling = false
  let isOver = false
  const look = (): void => {
    const hadReached = hasReached
    hasReached = group.reachesQuorum
    if (hadReached && !hasReached) began()
    if (hasLease || isPolling) return
    isPolling = true
    group.after(POLL_MS, () => {
      isPolling = false
      if (!isOver) look()
    })
  }
  const leaseChanged = (hasQuorum: boolean): void => {
    hasLease = hasQuorum
    look()
  }
  group.on('quorum', leaseChanged)
  look()
  return () => {
    isOver = true
    group.off('quorum', leaseChanged)
  }
}
