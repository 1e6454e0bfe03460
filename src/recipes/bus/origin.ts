import { inspect, types } from 'node:util'
import { TuttiError } from 'tutti'
import { asMs } from '../../base/input/quantities.js'
import { positionOf } from '../../services/feed/cursor.js'
import type { TailerOrigin } from '../../services/feed/tailer.js'

/** Reads the option `from` of a subscription. Returns undefined if it is malformed. */
export function originOf(from: unknown): TailerOrigin | undefined {
  if (from === 'start' || from === 'now') return from
  if (types.isDate(from)) return Number.isNaN(from.getTime()) ? undefined : { timeOfDayMs: from.getTime() }
  if (typeof from !== 'string') return undefined
  // A number without a unit is more likely the rest of a cursor than an age.
  const ageMs = /[a-z]\s*$/i.test(from) ? asMs(from) : undefined
  return positionOf(from) ?? (typeof ageMs === 'number' && ageMs < Number.POSITIVE_INFINITY ? { ageMs } : undefined)
}

/** `undefined` is refused, because it is what a store returns that has no cursor yet. */
export function checkOrigin(from: unknown): TailerOrigin {
  const origin = originOf(from)
  if (origin !== undefined) return origin
  const wanted = `from must be a cursor, 'start', 'now', an age such as '1h', or a Date, not ${inspect(from, { depth: 0 })}`
  const advice = from ? '' : ". If there is no cursor yet, write `cursor || 'start'`"
  throw new TuttiError('ERR_TUTTI_OPTION', wanted + advice)
}
