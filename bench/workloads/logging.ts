import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { LogOptions } from 'tutti'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { mediansOf, type ThroughputFigures } from '../harness/figures.js'
import { figuresOf, type Periods, runTutti } from '../harness/throughput.js'

export interface W6Options extends Periods {
  /** Size of a message. */
  readonly bytes: number
  /** Default 4. All of them send. */
  readonly members?: number
  /** Number of rounds. Each level of `sync` runs once in each round. Default 3. */
  readonly repetitions?: number
  /** Called after each run. */
  readonly onRun?: (sync: string, figures: ThroughputFigures) => void
}

/** Throughput at one level of `sync`. */
export interface LogResult {
  readonly members: number
  readonly bytes: number
  /** It is 'none' for the group without logs. */
  readonly sync: NonNullable<LogOptions['sync']> | 'none'
  /** Medians of all runs. */
  readonly tutti: ThroughputFigures
  /** Messages per second relative to the same group without logs in the same rounds. */
  readonly ofNone: number
  readonly runs: readonly ThroughputFigures[]
}

/** Measures safe messages in total order with and without message logs, which go into the temporary directory. */
export async function runW6(options: W6Options): Promise<LogResult[]> {
  rejectUnknownOptions(
    'runW6',
    options,
    new Set(['bytes', 'members', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const { bytes, members = 4, repetitions = 3, onRun } = options
  const shape = { members, senders: members, bytes, trains: true }
  const runs: Record<LogResult['sync'], ThroughputFigures[]> = { none: [], never: [], interval: [], always: [] }
  const levels = Object.keys(runs) as LogResult['sync'][]
  for (let i = 0; i < repetitions; i++) {
    for (const sync of levels) {
      const dir = await mkdtemp(join(tmpdir(), 'tutti-bench-'))
      try {
        const log = sync === 'none' ? undefined : { dir, sync }
        const figures = figuresOf(await runTutti(shape, { order: 'total', safe: true, log }, options))
        runs[sync].push(figures)
        onRun?.(sync, figures)
      } finally {
        await rm(dir, { recursive: true, force: true })
      }
    }
  }
  const none = mediansOf(runs.none)
  return levels.map(sync => {
    const tutti = mediansOf(runs[sync])
    return { members, bytes, sync, tutti, ofNone: tutti.messagesPerSecond / none.messagesPerSecond, runs: runs[sync] }
  })
}
