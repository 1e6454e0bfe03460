import { lengthOf, orderOf } from '../../../wire/header.js'
import { ORDER_RUNS } from '../../../wire/order.js'
import type { PacketRing } from '../../../wire/packet-ring.js'
import { plus } from '../../../wire/seqno.js'

/** The most packets of order runs that a member lacks, and so that one `Confirm` has. */
export const RUNS_MAX = 8

/** Of the `count` packets up to `last` in the sequencer's stream, those with order runs that `window` still has. */
export function runPackets(window: PacketRing, last: number, count: number): Uint8Array[] {
  const runs: Uint8Array[] = []
  for (let back = count - 1; back >= 0; back--) {
    const seq = plus(last, -back)
    const bytes = window.bytesOf(seq)
    const at = window.offsetOf(seq)
    if (bytes !== undefined && orderOf(bytes, at) === ORDER_RUNS)
      runs.push(bytes.subarray(at, at + lengthOf(bytes, at)))
  }
  return runs
}
