import { TuttiError } from 'tutti'
import { monthsAdvice } from '../base/input/quantities.js'
import { originOf } from '../recipes/bus/origin.js'

/** The time may come from a host whose clock is ahead. */
const SKEW_MS_MAX = 60_000

const FORMS = 'a cursor, start, now, an age such as 1h or 2d, or a time such as 2026-12-31T14:30'

/**
 * The option `from` of a subscription, for a flag or a field. It refuses a time in the future, which is probably a
 * typing error or in the wrong zone.
 * @param subject  the flag or field, for the error
 * @throws TuttiError if the text is no start
 */
export function historyStartOf(subject: string, text: unknown, nowMs = Date.now()): string | Date {
  const refusal = (problem: string): TuttiError =>
    new TuttiError('ERR_TUTTI_OPTION', `${subject} ${JSON.stringify(text ?? null)} ${problem}`)
  if ((text ?? '') === '') throw refusal('is empty. If there is no cursor yet, pass start')
  const trimmed = typeof text === 'string' ? text.trim() : ''
  const origin = originOf(trimmed, nowMs)
  if (origin === undefined) {
    const advice = monthsAdvice(trimmed)
    throw refusal(advice === undefined ? `must be ${FORMS}` : `is ambiguous. ${advice}`)
  }
  if (typeof origin === 'string' || !('timeOfDayMs' in origin)) return trimmed
  const date = new Date(origin.timeOfDayMs)
  if (origin.timeOfDayMs > nowMs + SKEW_MS_MAX) throw refusal(`is in the future: it means ${date.toISOString()}`)
  return date
}
