import { existsSync } from 'node:fs'
import { delimiter, isAbsolute, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Lab } from '../lab/lab.js'

/** A trouble of real networks, and the behaviour that tutti must show. */
export interface Scenario {
  readonly name: string
  /** Programs, or absolute paths of files, that the scenario uses besides `ip`. */
  readonly needs?: readonly string[]
  /** Expected duration of a correct run. */
  readonly seconds: number
  /** Whether the tests with FULL=1 play it. */
  readonly inFull: boolean
  /** Rejects with the reason if the behaviour is wrong. */
  play(lab: Lab): Promise<unknown>
}

export interface Outcome {
  readonly seconds: number
  /** The reason why the behaviour is wrong; undefined if it is right. */
  readonly reason: string | undefined
  /** The members at the end, a line for each. */
  readonly state: string
}

/** Plays a scenario in a lab of its own, and removes the lab. */
export async function perform(scenario: Scenario): Promise<Outcome> {
  const startMs = performance.now()
  const lab = new Lab()
  const late = new AbortController()
  const limitMs = limitMsOf(scenario)
  const limit = delay(limitMs, undefined, { signal: late.signal }).then(() => {
    throw new Error(`it has not ended after ${limitMs / 1000} s`)
  })
  try {
    const reason = await Promise.race([scenario.play(lab), limit]).then(() => lab.violations.at(0), reasonOf)
    return { seconds: (performance.now() - startMs) / 1000, reason, state: lab.state }
  } finally {
    late.abort()
    lab.remove()
  }
}

/** Of several ways to be right, all were wrong. */
const reasonOf = (error: Error): string =>
  error instanceof AggregateError ? error.errors.map(reasonOf).join(' | ') : error.message

/** Bound for a wrong run, or for one on a busy machine. */
export const limitMsOf = ({ seconds }: Scenario): number => (seconds * 3 + 60) * 1000

/** The reason why this system cannot play the scenario, or undefined. */
export function whyNot({ needs = [] }: Scenario): string | undefined {
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  const folders = (process.env.PATH ?? '').split(delimiter)
  const exists = (need: string) =>
    isAbsolute(need) ? existsSync(need) : folders.some(folder => existsSync(join(folder, need)))
  const missing = ['ip', ...needs].filter(need => !exists(need))
  return missing.length > 0 ? `not available: ${missing.join(', ')}` : undefined
}
