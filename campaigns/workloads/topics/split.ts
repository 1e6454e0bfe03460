import type { SimCluster } from '../../cluster/cluster.js'
import type { TopicsHistory } from './history.js'

/**
 * Survivors that a firewall misleads continue beside the group, and only one of the two orders lasts. Returns a
 * function that marks what the other side has received from now on. With `servers`, its confirmations must still hold.
 */
export function watchSplit(
  { sim, options }: SimCluster,
  { calls, processes }: Pick<TopicsHistory, 'calls' | 'processes'>,
): () => void {
  const [firstLine, firstCall] = [sim.trace.length, calls.length]
  const firstReceipts = processes.map(({ receipts }) => receipts.length)
  return () => {
    const events = sim.trace.slice(firstLine).map(line => 'event' in line && line.event)
    if (!events.includes('misled') || !events.includes('merged')) return
    for (const [i, { id, receipts, life }] of processes.entries()) {
      const since = receipts.slice(firstReceipts[i])
      // The bus may read the rest of the abandoned view after the separation has begun.
      const last = since.findLast(receipt => receipt.life < life)
      for (const receipt of since)
        receipt.isUndone = receipt.life < life || (receipt.view === last?.view && receipt.segment === last.segment)
      const own = calls.slice(firstCall).filter(call => call.process === id && call.life < life)
      for (const call of options.servers === undefined ? own : [])
        if (call.outcome === 'confirmed' || call.outcome === 'resolved') call.outcome = 'undone'
    }
  }
}
