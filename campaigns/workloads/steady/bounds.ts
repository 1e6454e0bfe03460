// docs/internals/delays.md derives these bounds.

import { STATUS_MS } from '../../../src/wire/timing.js'
import type { SteadyCall, SteadySite, Step } from './history.js'

/** What a packet carries at least, and what its headers and its seal add at most. */
const PAYLOAD_BYTES = 1_300
const OVERHEAD_BYTES = 150
/** The smallest congestion window. */
const WINDOW_PACKETS = 4
/** A safe message in total order takes up to five hops, and one more if it must be on disk. */
const ROUND_TRIPS = 3
/** The spacing of order runs, the delay of acknowledgements, and the ticks of their timers. */
const DELAYS_MS = 8
/** A simulated disk syncs within 10 ms, and a write waits for up to five syncs if the log begins a new file. */
const DISK_MS = 50
/** When the first tail probe leaves. */
const PROBE_MS_MIN = 10
const PROBE_MS_MAX = 50
/** A timeout is three round trips. The wait before a NACK adds two, and the repair one. */
const REPAIR_ROUND_TRIPS = 6
const TICK_MS = 1

export const packetsOf = ({ bytes }: SteadyCall): number => Math.ceil(bytes / PAYLOAD_BYTES)

/** The bytes that a call must put on the wire: its data, its order or reply, and a report from each member and disk. */
export function neededBytes(call: SteadyCall, { members, hasPeers, disks }: SteadySite): number {
  const copies = hasPeers && call.kind !== 'request' ? members - 1 : 1
  const packets = packetsOf(call) + 1 + (call.kind === 'write' ? disks : 0)
  return copies * (call.bytes + packets * OVERHEAD_BYTES) + members * OVERHEAD_BYTES
}

/** The longest time that a lone call may take if nothing is lost. */
function losslessMs(call: SteadyCall, site: SteadySite): number {
  const roundTrips = ROUND_TRIPS + Math.floor(packetsOf(call) / WINDOW_PACKETS)
  const diskMs = call.kind === 'write' && site.disks > 0 ? DISK_MS : 0
  return (
    roundTrips * Math.max(TICK_MS, site.roundTripMs) +
    (2 * neededBytes(call, site)) / site.bytesPerMs +
    DELAYS_MS +
    diskMs
  )
}

/** Whether the call waits until earlier messages of other members are stable. */
const awaitsPredecessors = (call: SteadyCall): boolean =>
  call.kind === 'write' || (call.kind === 'send' && call.safe && call.order !== 'fifo')

/** When the lone call of a step must have finished. A setback after that time is no excuse. */
export function deadlineOf({ calls: [call], atMs: startMs, setbacks, lastDropMs }: Step, site: SteadySite): number {
  const workMs = losslessMs(call, site)
  const repairMs = PROBE_MS_MAX + REPAIR_ROUND_TRIPS * Math.max(TICK_MS, site.roundTripMs)
  const isPlain = call.kind === 'send' && !call.safe && site.disks === 0
  // With followers, a new packet causes no new reports on earlier ones, so it cannot replace a lost report.
  const inheritsLoss = site.hasFollowers && awaitsPredecessors(call) && startMs - lastDropMs < STATUS_MS
  let deadlineMs = startMs + workMs + (inheritsLoss ? repairMs : 0)
  for (const [i, { atMs, untilMs }] of setbacks.entries()) {
    if (atMs > deadlineMs) break
    // Nobody awaits a plain message. If its tail probe is lost too, the next heartbeat reveals it.
    const needsHeartbeat = isPlain && i > 0 && atMs >= startMs + PROBE_MS_MIN
    const backoffMs = needsHeartbeat ? STATUS_MS : Math.min(2 * (untilMs - startMs), STATUS_MS)
    deadlineMs = Math.max(deadlineMs, untilMs + backoffMs + repairMs + workMs)
  }
  return deadlineMs
}
