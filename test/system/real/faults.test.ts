// @module-tag slow

import { writeFileSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { type Place, Troupe } from '../lab/troupe.js'
import { type Outcome, play, type Scenario, scenarios } from './scenarios.js'

/**
 * Real processes that are killed and separated. FULL=1 plays some scenarios once. `npm run real` plays all
 * of them, REAL_ROUNDS times each, and prints a line for each.
 */
const rounds = Number(process.env.REAL_ROUNDS ?? 0)
const isLong = rounds > 0
const isRoot = process.getuid?.() === 0
const only = process.env.REAL_ONLY ?? ''
const ROUND_MS_MAX = 180_000

interface Part {
  readonly scenario: Scenario
  readonly place: Place
  readonly size: number
  readonly rounds: number
}

const parts = scenarios.flatMap(scenario =>
  scenario.places.flatMap(place =>
    scenario.sizes.map(size => ({ scenario, place, size, rounds: Math.max(1, rounds) })),
  ),
)

describe('real processes', () => {
  for (const place of ['loopback', 'namespaces'] as const) {
    const mayRun = place === 'loopback' || isRoot
    const chosen = parts.filter(part => part.place === place && isChosen(part))
    if (chosen.length === 0) continue
    describe.skipIf(!mayRun)(mayRun ? place : 'between network namespaces (skipped: needs root)', () => {
      it.each(chosen)(
        '$scenario.name, $size members',
        async part => {
          await repeat(part)
        },
        ROUND_MS_MAX * Math.max(1, rounds),
      )
    })
  }
  if (isLong && !isRoot) print('between network namespaces: skipped, because only root can create them')
})

function isChosen({ scenario, place, size }: Part): boolean {
  const title = `${scenario.name}, ${size} ${place}`
  return isLong ? title.includes(only) : (scenario.full ?? []).includes(`${size} ${place}`)
}

/** Plays all rounds, also after a failure, because the share of failed rounds shows how rare a fault is. */
async function repeat(part: Part): Promise<void> {
  const { scenario, place, size } = part
  const outcomes: Outcome[] = []
  const failures: string[] = []
  const notes: string[] = []
  for (let round = 1; round <= part.rounds; round++) {
    const troupe = new Troupe({ place, size, lossPercent: scenario.lossPercent, guests: scenario.guests })
    try {
      const outcome = await play(scenario, troupe)
      outcomes.push(outcome)
      // Not a failure: if the machine stops for a second, the group has to exclude members. But it should be rare.
      if (outcome.exclusions > (scenario.exclusions?.(size) ?? 0))
        notes.push(`more exclusions than necessary, trace: ${keep(troupe)}`)
      if (outcome.faults.length > 0) throw new Error(shortened(outcome.faults))
    } catch (error) {
      failures.push(`round ${round}: ${(error as Error).message}\ntrace: ${keep(troupe)}`)
    } finally {
      await troupe.remove()
    }
  }
  if (isLong) print([summary(part, outcomes, failures.length), ...failures, ...notes].join('\n'))
  expect(failures, failures.join('\n')).toEqual([])
}

function summary({ scenario, place, size, rounds }: Part, outcomes: readonly Outcome[], failures: number): string {
  const settled = outcomes.map(({ settledMs }) => settledMs).sort((a, b) => a - b)
  const most = (of: (outcome: Outcome) => number) => Math.max(0, ...outcomes.map(of))
  const good = `${rounds - failures} of ${rounds}`
  const cells = [
    `${failures === 0 ? 'ok    ' : 'FAILED'} ${good.padStart(8)}`,
    `${scenario.name}, ${size} members, ${place}`.padEnd(68),
    `one view after ${ms(settled[Math.floor(settled.length / 2)])}, worst ${ms(settled.at(-1))}`,
    `views ${most(outcome => outcome.views)}`,
    `exclusions ${most(outcome => outcome.exclusions)}`,
    `fills ${most(outcome => outcome.fills)}`,
    `ballots outbid ${most(outcome => outcome.outbid)}`,
    `messages ${outcomes.reduce((sum, { messages }) => sum + messages, 0)}`,
  ]
  return cells.join('  ')
}

const ms = (value: number | undefined): string => `${value === undefined ? '-' : value.toFixed(0)} ms`.padStart(8)

/** The first violation that each checker found. */
function shortened(faults: readonly string[]): string {
  const checkers = [...new Set(faults.map(fault => fault.split(':')[0]))]
  return checkers.map(name => faults.find(fault => fault.startsWith(`${name}:`))).join('\n')
}

let kept = 0

/** Writes the trace to a file for `tutti sim --check`, and returns its path. */
function keep(troupe: Troupe): string {
  const file = join(tmpdir(), `tutti-real-${process.pid}-${++kept}.jsonl`)
  writeFileSync(file, troupe.lives.flatMap(({ trace }) => trace.map(line => `${JSON.stringify(line)}\n`)).join(''))
  return file
}

/** Prints at once and without the additions of the test runner. */
function print(line: string): void {
  writeSync(1, `${line}\n`)
}
