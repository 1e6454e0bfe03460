import type { tutti } from './generated/control.js'
import { distance, FIRST_SEQ, plus } from './seqno.js'

/** The short form of a heartbeat, in which a member takes about 4 bytes instead of 32. */

type Beat = tutti.Beat.$Properties

/** An interval between heartbeats then fits into two bytes. */
const HELD_STEPS_PER_MS = 64
const BEFORE = plus(FIRST_SEQ, -1)

export function shortBeatOf({ echoes, ...beat }: Beat, coreSize: number): Beat {
  const { received, consumed } = beat
  beat.echoed = new Array(coreSize).fill(0)
  beat.held = new Array(coreSize).fill(0)
  for (const { rank, stamp, held } of echoes ?? []) {
    beat.echoed[rank!] = stamp! - beat.stamp!
    beat.held[rank!] = 1 + Math.floor(HELD_STEPS_PER_MS * held!)
  }
  if (!received || !consumed) return beat
  const unread = received.map((seq, rank) => distance(seq, consumed[rank]))
  beat.counts = received.map(seq => distance(seq, BEFORE))
  beat.unread = unread.some(Boolean) ? unread : null
  beat.received = beat.consumed = null
  return beat
}

/** The positions in a status of either form. If its lists differ in length, so do these. */
export function beatPositionsOf(beat: Beat): Pick<Beat, 'received' | 'consumed'> {
  const { counts, unread } = beat
  if (!counts?.length) return beat
  const received = counts.map(count => plus(BEFORE, count))
  return { received, consumed: unread?.length ? unread.map((count, rank) => plus(received[rank], -count)) : received }
}

/** The echo for member `rank` in a status of either form. */
export function echoOf({ stamp, echoes, echoed, held }: Beat, rank: number): tutti.Echo.$Properties | undefined {
  if (!held?.[rank]) return echoes?.find(echo => echo.rank === rank)
  return { stamp: stamp! + echoed![rank], held: (held[rank] - 1) / HELD_STEPS_PER_MS }
}
