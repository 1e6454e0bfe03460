import type { Violation } from '../../../src/sim/checkers/index.js'

/** One delivery of a message to the application of a host with a log. */
export interface FlaggedDelivery {
  readonly host: string
  readonly process: string
  readonly text: string
  readonly replay: boolean
  /** Whether the process had recovered when the message was sent, so no earlier one can have had it. */
  readonly isOfOwnTime: boolean
}

/**
 * A message that a host has had before has `replay`. One that a running process has lacked does not, unless it has
 * restored a state with that message.
 * @param deliveries  in their order
 */
export function checkReplayFlags(deliveries: readonly FlaggedDelivery[]): Violation[] {
  const had = new Set<string>()
  const violations: Violation[] = []
  for (const { host, process, text, replay, isOfOwnTime } of deliveries) {
    const report = (what: string): void => void violations.push({ checker: 'replay-flag', process, what })
    const key = `${host} ${text}`
    if (had.has(key) && !replay) report(`has "${text}" again, without replay`)
    if (!had.has(key) && replay && isOfOwnTime) report(`has "${text}" for the first time, with replay`)
    had.add(key)
  }
  return violations
}
