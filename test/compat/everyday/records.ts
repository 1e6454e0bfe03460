import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { RELEASES, type Release, V0_5 } from '../release.js'
import type { Accepted } from './accepted.js'

/** What the everyday programs cost in the releases, and the rule by which the current code is held against that. */

export type Counts = Record<string, number>
export type Recorded = Partial<Record<Release, Counts>>

/** Earlier releases lack options of the programs. */
export const COMPARED = RELEASES.slice(RELEASES.indexOf(V0_5))

const TOLERANCE = 1.25
const FILE = new URL('records.json', import.meta.url)
const SOURCES = ['deployment.ts', 'simulated-programs.ts', 'real-programs.ts', 'member.mjs']

export const readRecords = (): { digest: string; programs: Record<string, Recorded> } =>
  JSON.parse(readFileSync(FILE, 'utf8'))

export const writeRecords = (programs: Record<string, Recorded>): void =>
  writeFileSync(FILE, `${JSON.stringify({ digest: digestOfPrograms(), programs }, null, 2)}\n`)

export function digestOfPrograms(): string {
  const text = SOURCES.map(file => readFileSync(new URL(file, import.meta.url), 'utf8')).join('')
  return createHash('sha256').update(text.replace(/\s/g, '')).digest('hex').slice(0, 8)
}

export function objectionsTo(
  program: string,
  counts: Counts,
  recorded: Recorded,
  accepted: readonly Accepted[],
): string[] {
  const costs = accepted.filter(cost => cost.program === program && cost.reason.trim() !== '')
  return Object.entries(counts).flatMap(([name, count]) => {
    const best = Math.min(...Object.values(recorded).map(theirs => theirs[name]))
    const explained = costs.filter(cost => cost.count === name).map(({ most }) => most)
    return count <= Math.max(TOLERANCE * best, ...explained) ? [] : `${count} ${name}, and the best release has ${best}`
  })
}
