import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import type { Accepted } from './accepted.js'

/** The least that the everyday programs have cost in any release, and the rule that holds the current code to it. */

export type Counts = Record<string, number>

const TOLERANCE = 1.25
const FILE = new URL('records.json', import.meta.url)
const SOURCES = ['deployment.ts', 'simulated-programs.ts', 'real-programs.ts', 'member.mjs']

export const readRecords = (): { digest: string; programs: Record<string, Counts> } =>
  JSON.parse(readFileSync(FILE, 'utf8'))

export const writeRecords = (programs: Record<string, Counts>): void =>
  writeFileSync(FILE, `${JSON.stringify({ digest: digestOfPrograms(), programs }, null, 2)}\n`)

export function digestOfPrograms(): string {
  const text = SOURCES.map(file => readFileSync(new URL(file, import.meta.url), 'utf8')).join('')
  return createHash('sha256').update(text.replace(/\s/g, '')).digest('hex').slice(0, 8)
}

/** The lower value of each count. */
export const bestOf = (counts: Counts, other: Counts): Counts =>
  Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, Math.min(count, other[name] ?? count)]))

export function objectionsTo(
  program: string,
  counts: Counts,
  recorded: Counts,
  accepted: readonly Accepted[],
): string[] {
  const costs = accepted.filter(cost => cost.program === program && cost.reason.trim() !== '')
  return Object.entries(counts).flatMap(([name, count]) => {
    const best = recorded[name]
    const explained = costs.filter(cost => cost.count === name).map(({ most }) => most)
    return count <= Math.max(TOLERANCE * best, ...explained) ? [] : `${count} ${name}, and the best release has ${best}`
  })
}
