import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { mediansOf, type ThroughputFigures } from '../harness/figures.js'
import type { Program, Shape } from '../harness/settings.js'
import { figuresOf, type Periods, runTutti } from '../harness/throughput.js'

export interface W0Options extends Periods {
  /** Size of a message. */
  readonly bytes: number
  /** Default 4. All of them send. */
  readonly members?: number
  /** Number of rounds. Each program runs once in each round. Default 3. */
  readonly repetitions?: number
  /** Called after each run. */
  readonly onRun?: (program: string, figures: ThroughputFigures) => void
}

/** Throughput of one program. */
export interface ProgramResult extends Shape {
  readonly program: Program
  /** Medians of all runs. */
  readonly tutti: ThroughputFigures
  /** Messages per second relative to the `batch` listener in the same rounds. */
  readonly ofBatch: number
  readonly runs: readonly ThroughputFigures[]
}

export const PROGRAM_NAMES: Readonly<Record<Program, string>> = {
  batch: 'batch listener',
  message: 'message listener',
  iterator: 'for await',
  awaited: 'awaited sends',
}

/** The ordinary ways to receive and send, in FIFO order, beside the fastest one. */
export async function runW0(options: W0Options): Promise<ProgramResult[]> {
  rejectUnknownOptions(
    'runW0',
    options,
    new Set(['bytes', 'members', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const { bytes, members = 4, repetitions = 3, onRun } = options
  const shape = { members, senders: members, bytes, trains: true }
  const runs: Record<Program, ThroughputFigures[]> = { batch: [], message: [], iterator: [], awaited: [] }
  const programs = Object.keys(runs) as Program[]
  for (let i = 0; i < repetitions; i++) {
    for (const program of programs) {
      const figures = figuresOf(await runTutti(shape, { order: 'fifo', safe: false, program }, options))
      runs[program].push(figures)
      onRun?.(PROGRAM_NAMES[program], figures)
    }
  }
  const batch = mediansOf(runs.batch)
  return programs.map(program => {
    const tutti = mediansOf(runs[program])
    const ofBatch = tutti.messagesPerSecond / batch.messagesPerSecond
    return { ...shape, program, tutti, ofBatch, runs: runs[program] }
  })
}
