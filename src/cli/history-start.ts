import { TuttiError } from 'tutti'
import { originOf } from '../recipes/bus/origin.js'

const DAY = String.raw`(?<day>\d{4}-\d\d-\d\d)`
const TIME = String.raw`(?<time>\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(?<zone>Z|UTC|[+-]\d\d(?::?\d\d)?)?`
const MOMENT = new RegExp(`^(?:${DAY}(?:[T ](?=\\d)|$))?(?:${TIME})?$`, 'i')

/** The time may come from a host whose clock is ahead. */
const SKEW_MS_MAX = 60_000

/**
 * The option `from` of a subscription, for a text that may also be a date.
 * @param subject  the flag or field, for the error
 * @throws TuttiError if the text is no start
 */
export function historyStartOf(subject: string, text: unknown, nowMs = Date.now()): string | Date {
  const refusal = (problem: string): TuttiError =>
    new TuttiError('ERR_TUTTI_OPTION', `${subject} ${JSON.stringify(text ?? null)} ${problem}`)
  const trimmed = typeof text === 'string' ? text.trim() : ''
  if (trimmed === '' && (text ?? '') === '') throw refusal('is empty. If there is no cursor yet, pass start')
  if (originOf(trimmed) !== undefined) return trimmed
  const date = dateOf(trimmed, nowMs)
  if (date === undefined)
    throw refusal('must be a cursor, start, now, an age such as 1h or 2d, or a time such as 2026-12-31T14:30')
  if (date.getTime() > nowMs + SKEW_MS_MAX) throw refusal(`is in the future: it means ${date.toISOString()}`)
  return date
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
  return !Number.isNaN(on(day).getTime()) && dayOf(Date.parse(day)) === day ? on(day) : undefined
}

const withMinutes = (_zone: string, hours: string, minutes = '00'): string => `${hours}:${minutes}`

const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10)
