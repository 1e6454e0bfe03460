// Any clock can be wrong, and so can the time records that it has written. Only the reader's clock tells which ones:
//
// 1. A mark in the reader's future does not count. Otherwise a clock that was ahead once would hide all later marks.
// 2. A mark before an earlier one that counts does not count either. A clock that is behind would make messages older.
//
// The reader's clock changes, so an index keeps every mark that may count: those that are higher than all later ones.

import type { TimeMark } from '../../base/archive.js'

/** From the highest time to the lowest, which is the latest mark. */
export type Times = readonly TimeMark[]

const TIMES_MAX = 4

export const withMark = (times: Times, mark: TimeMark): Times =>
  [...times.filter(({ ms }) => ms > mark.ms), mark].slice(-TIMES_MAX)

/** The last mark that counts. */
export const trustedMark = (times: Times, nowMs: number): TimeMark | undefined => times.find(({ ms }) => ms <= nowMs)

/** No mark may cover a message that does not exist. */
export const upTo = ({ ms, index }: TimeMark, lastIndex: number): TimeMark => ({
  ms,
  index: Math.min(index, lastIndex),
})
