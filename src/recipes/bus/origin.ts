import { inspect } from 'node:util'
import { TuttiError } from 'tutti'
import { asMs, monthsAdvice } from '../../base/input/quantities.js'
import { timeOfDayOf } from '../../base/input/times.js'
import { positionOf } from '../../services/feed/cursor.js'
import type { TailerOrigin } from '../../services/feed/tailer.js'

/** Reads `from` for the library, the commands and the pipe. Returns undefined if it is malformed. */
export function originOf(from: unknown, nowMs = Date.now()): TailerOrigin | undefined {
  const timeOfDayMs = timeOfDayOf(from, nowMs)
  if (timeOfDayMs !== undefined) return { timeOfDayMs }
  if (typeof from !== 'string') return undefined
  const text = from.trim()
  if (text === 'start' || text === 'now') return text
  // A number without a unit is more likely the rest of a cursor than an age.
  const ageMs = /[a-z]$/i.test(text) ? asMs(text) : undefined
  return positionOf(text) ?? (typeof ageMs === 'number' && ageMs < Number.POSITIVE_INFINITY ? { ageMs } : undefined)
}

/** `undefined` is refused, because it is what a store returns that has no cursor yet. */
export function checkOrigin(from: unknown): TailerOrigin {
  const origin = originOf(from)
  if (origin !== undefined) return origin
  const problem =
    "from must be a cursor, 'start', 'now', an age such as '1h', a time such as '2026-12-31T14:30Z', a Date or a " +
    `Temporal.Instant, not ${inspect(from, { depth: 0 })}`
  const advice = from ? monthsAdvice(from) : "If there is no cursor yet, write `cursor || 'start'`"
  throw new TuttiError('ERR_TUTTI_OPTION', advice === undefined ? problem : `${problem}. ${advice}`)
}
