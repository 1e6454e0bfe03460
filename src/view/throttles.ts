import { streamOfRank } from '../congestion/bulk-streams.js'
import { CongestionControl } from '../congestion/congestion-control.js'
import { Path } from '../congestion/path.js'
import { Allowance } from '../congestion/rate-limit.js'
import { Throttle } from '../congestion/throttle.js'
import type { WindowShape } from '../multicast/flow-control.js'
import type { SendWindow } from '../multicast/send-window.js'
import { CONGESTION, hasFeature } from '../wire/features.js'
import type { AgreedView, Peer } from '../wire/view-codec.js'
import type { Environment } from './environment.js'

/**
 * The throttle of a new stream, as yet without congestion control.
 * @param ends  the sender and the receivers
 * @param copies  how often each packet leaves the host
 */
export function throttleOf(
  { rateLimit }: Environment,
  ends: readonly Peer[],
  packetBytes: number,
  copies = 1,
): Throttle {
  const isLocal = ends.every(({ endpoint }) => endpoint.address === ends[0].endpoint.address)
  return new Throttle(rateLimit && new Allowance(rateLimit, packetBytes, copies), isLocal)
}

/**
 * The congestion control of the stream from member `rank` to its view. Null: the member is alone, or some other member
 * sends no reports for it.
 */
export function congestionControlOf(
  view: AgreedView,
  rank: number,
  packets: SendWindow,
  { bufferBytes, windowBytes }: WindowShape,
  { bulkStreams, path: last }: Environment & { readonly path: Path | undefined },
): CongestionControl | null {
  const { members, packetBytes } = view
  const receivers = members.length
  if (receivers === 1 || !hasFeature(view, CONGESTION)) return null
  // A window that was never used is sized anew for this view.
  const path = last?.estimate.roundTripMs ? last : new Path(bufferBytes / receivers, packetBytes)
  if (last !== undefined) path.estimate.bound(last.estimate.leastMs)
  const stream = { receivers, bufferBytes, streams: bulkStreams, stream: streamOfRank(rank), isTrusting: true }
  return new CongestionControl({ path, packets, packetBytes, bytesMax: windowBytes, ...stream })
}
