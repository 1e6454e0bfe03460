import type { Judgement } from '../../../campaigns/cluster/checker.js'
import { describe } from '../../../campaigns/cluster/history.js'
import type { Violation } from '../../../src/sim/checkers/index.js'
import type { DrillHistory, Entry } from './history.js'
import type { Schedule } from './schedule.js'

export interface Outcome extends Judgement {
  readonly schedule: Schedule
  readonly history: DrillHistory
  /** Where the files of the run are kept, if they are. */
  readonly folder?: string
}

/** The entries that are rare enough for a person to read. */
const TIMELINE: readonly Entry['type'][] = [
  'start',
  'stop',
  'subscribe',
  'trimmed',
  'note',
  'stall',
  'fault',
  'healed',
  'calm',
  'end',
]

/** A line for the run. A failed one adds the first violation of each checker, and the command that repeats it. */
export function reportOf({ schedule, history, violations, exceptions, folder }: Outcome, command?: string): string {
  const { seed, layout } = schedule
  const hasFailed = violations.length > 0
  const kinds = new Set(
    history
      .all('fault')
      .map(({ fault }) => (fault.kind === 'firewall' ? `${fault.incoming}/${fault.outgoing}` : fault.kind)),
  )
  const size = `${layout.members.length} members, ${Math.round(history.endMs / 1000)} s`
  const lines = [
    `${hasFailed ? 'FAILED' : 'passed'}  ${layout.program} ${seed} (${size}): ${[...kinds].join(', ') || 'no fault yet'}`,
    ...violations.filter(({ checker }, i) => checker !== violations[i - 1]?.checker).map(sentenceOf),
    ...Object.entries(exceptions).flatMap(([name, count]) => (count > 0 ? `${name} (${count})` : [])),
  ]
  if (hasFailed) lines.push(...strainOf(history))
  if (folder !== undefined) lines.push(`files: ${folder}`)
  if (hasFailed && command !== undefined) lines.push(`repeat: ${command}`)
  return lines.join('\n        ')
}

/** The lines of each file that a failed run keeps. */
export const filesOf = ({ schedule, history, violations }: Outcome): Record<string, string[]> => ({
  'schedule.json': [JSON.stringify(schedule, undefined, 2)],
  'violations.txt': violations.map(sentenceOf),
  'timeline.txt': history.entries.filter(({ type }) => TIMELINE.includes(type)).map(lineOf),
  'history.jsonl': history.entries.map(entry => JSON.stringify(entry)),
})

function strainOf(history: DrillHistory): string[] {
  const isPause = (stall: Entry<'stall'>) =>
    history.all('pause', stall.process).some(({ atMs, ms }) => atMs < stall.atMs && atMs + ms > stall.atMs - stall.ms)
  const stalls = history.all('stall').flatMap(stall => (isPause(stall) ? [] : stall.ms))
  return stalls.length > 0 ? [`stalls of event loops: ${stalls.length}, of up to ${Math.max(...stalls)} ms`] : []
}

const sentenceOf = ({ checker, process, what }: Violation): string => `${checker}: ${process} ${what}`

const lineOf = ({ atMs, process, ...observation }: Entry): string =>
  `${atMs.toFixed(0).padStart(6)} ${process.padEnd(5)} ${describe(observation)}`
