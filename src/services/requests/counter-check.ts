import { invariant } from '../../base/errors.js'
import type { HandlerPool } from './handler-pool.js'
import type { OutgoingRequests } from './outgoing.js'
import type { OutgoingRequest } from './outgoing-request.js'
import type { RequestTallies } from './tally.js'

const sumOf = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0)

/**
 * Counts the requests where they are, and compares that with the counters that are kept for speed.
 * @param asks  the number of requests that listeners of this member have yet to answer
 */
export function checkCounters(
  tallies: RequestTallies,
  outgoing: OutgoingRequests,
  pools: ReadonlySet<HandlerPool>,
  asks: number,
): void {
  const open = [...outgoing.callees].flatMap(callee => [...callee.open.values()] as OutgoingRequest[])
  const waiting = outgoing.backlog.requests
  for (const target of new Set(open.map(request => request.target!)))
    invariant(target.open === open.filter(request => request.target === target).length, 'a target counts its requests')
  const { all } = tallies
  for (const tally of all) {
    const countOf = (requests: OutgoingRequest[]): number =>
      requests.filter(({ place }) => place!.tally === tally).length
    const own = [...pools].filter(pool => pool.tally === tally)
    invariant(tally.open === countOf(open), 'the counter of open requests agrees with the callees')
    invariant(tally.waiting === countOf(waiting), 'the counter of waiting requests agrees with the backlog')
    invariant(tally.queued === sumOf(own.map(({ queued }) => queued.length)), 'queued requests are counted')
  }
  const running = asks + sumOf([...pools].map(pool => pool.running))
  invariant(sumOf(all.map(tally => tally.running)) === running, 'the counters of running requests agree with the pools')
}
