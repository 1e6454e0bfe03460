// Reads a point in time.

import { types } from 'node:util'

const DAY = String.raw`(?<day>\d{4}-\d\d-\d\d)`
const TIME = String.raw`(?<time>\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(?<zone>Z|UTC|[+-]\d\d(?::?\d\d)?)?`
const MOMENT = new RegExp(`^(?:${DAY}(?:[T ](?=\\d)|$))?(?:${TIME})?$`, 'i')

/**
 * Reads a Date, a `Temporal.Instant`, or text such as `'2026-12-31T14:30Z'`, in milliseconds since 1970. Returns
 * undefined for any other value.
 */
export function timeOfDayOf(value: unknown, nowMs: number): number | undefined {
  const time = typeof value === 'string' ? dateOf(value.trim(), nowMs) : value
  // The property identifies an instant, because a runtime may lack `Temporal`, and a polyfill has its own classes.
  const ms = types.isDate(time)
    ? time.getTime()
    : (time as { epochMilliseconds?: unknown } | null | undefined)?.epochMilliseconds
  return Number.isSafeInteger(ms) ? (ms as number) : undefined
}

/** A time without a zone is local, and one without a day is the latest such time. */
function dateOf(text: string, nowMs: number): Date | undefined {
  const { day, time, zone } = MOMENT.exec(text)?.groups ?? {}
  if ((day ?? time) === undefined) return undefined
  const clock = (time ?? '00:00').replace(/^\d:/, '0$&').replace(',', '.')
  const offset = zone === undefined ? '' : /^[zu]/i.test(zone) ? 'Z' : zone.replace(/^(...):?(..)?$/, withMinutes)
  const on = (day: string): Date => new Date(`${day}T${clock}${offset}`)
  if (day === undefined) {
    // In some zone, it is already tomorrow.
    const days = [1, 0, -1, -2].map(later => dayOf(nowMs + later * 86_400_000))
    return days.map(on).find(date => date.getTime() <= nowMs)
  }
  // `Date` would take 30 February for a day in March.
  return !Number.isNaN(on(day).getTime()) && dayOf(new Date(day).getTime()) === day ? on(day) : undefined
}

const withMinutes = (_zone: string, hours: string, minutes = '00'): string => `${hours}:${minutes}`

const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10)
