// @module-tag slow

import { writeSync } from 'node:fs'
import { describe, it } from 'vitest'
import { scenarios } from '../field/index.js'
import { relays } from '../field/relays.js'
import { limitMsOf, type Outcome, perform, type Scenario, whyNot } from '../field/scenario.js'

/** Troubles of real networks. FULL=1 plays some of them. `npm run field` plays all, and prints a line for each. */
const only = process.env.FIELD_ONLY
const isLong = only !== undefined
const chosen = scenarios.filter(({ name, inFull }) => (isLong ? name.includes(only) : inFull))
const REMOVE_MS_MAX = 10_000
const REASON_CHARS_MAX = 400

describe('troubles of real networks', () => {
  for (const scenario of chosen) {
    const obstacle = whyNot(scenario)
    if (obstacle !== undefined) {
      if (isLong) print(`skipped      ${scenario.name}: ${obstacle}`)
      it.skip(`${scenario.name} (${obstacle})`, () => {})
      continue
    }
    // Each of these keeps six or more processes busy. Beside others, they can miss their limits on two cores.
    const test = relays.includes(scenario) ? it : it.concurrent
    test(scenario.name, () => check(scenario), limitMsOf(scenario) + REMOVE_MS_MAX)
  }
})

async function check(scenario: Scenario): Promise<void> {
  const outcome = await perform(scenario)
  if (isLong) print(lineOf(scenario, outcome))
  if (outcome.reason !== undefined) throw new Error(`${outcome.reason}\n${outcome.state}`)
}

function lineOf({ name }: Scenario, { reason, seconds, state }: Outcome): string {
  const time = `${seconds.toFixed(0).padStart(3)} s`
  if (reason === undefined) return `right ${time}  ${name}`
  const line = `WRONG ${time}  ${name}: ${reason.replace(/\s+/g, ' ').slice(0, REASON_CHARS_MAX)}`
  return process.env.FIELD_DETAILS === '1' ? `${line}\n${state.replace(/^/gm, '    ')}` : line
}

/** Prints at once and without the additions of the test runner. */
function print(line: string): void {
  writeSync(1, `${line}\n`)
}
