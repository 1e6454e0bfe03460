import { randomBytes } from 'node:crypto'
import { type Figures, median, mediansOf } from '../harness/figures.js'
import { figuresOf, type Periods, runTutti } from '../harness/throughput.js'

export interface W9Options extends Periods {
  /** Size of a message. */
  readonly bytes: number
  /** Default 4. All of them send. */
  readonly members?: number
  /** Number of rounds. Each case runs once in each round. Default 3. */
  readonly repetitions?: number
  /** Called after each run. */
  readonly onRun?: (name: string, figures: Figures) => void
}

/** Medians of all runs of one case. */
export interface SealingResult extends Figures {
  readonly name: string
  readonly bytes: number
  /** CPU time for one delivery, relative to the open group that ran just before. */
  readonly cpuRatio: number
}

/** FIFO order in an open and a sealed group, with and without koffi. */
export async function runW9(options: W9Options): Promise<SealingResult[]> {
  const { bytes, members = 4, repetitions = 3, onRun } = options
  const shape = { members, senders: members, bytes, trains: true }
  const results: SealingResult[] = []
  for (const addons of [true, false]) {
    const cases = [undefined, randomBytes(16).toString('hex')].map(secret => ({
      name: `${secret ? 'sealed' : 'open'}${addons ? '' : ', without koffi'}`,
      secret,
      runs: [] as Figures[],
    }))
    for (let i = 0; i < repetitions; i++) {
      for (const { name, secret, runs } of cases) {
        runs.push(figuresOf(await runTutti(shape, { order: 'fifo', safe: false, secret, addons }, options)))
        onRun?.(name, runs[i])
      }
    }
    for (const { name, runs } of cases) {
      const cpuRatio = median(runs.map((run, i) => run.cpuMicrosPerMessage / cases[0].runs[i].cpuMicrosPerMessage))
      results.push({ name, bytes, ...mediansOf(runs), cpuRatio })
    }
  }
  return results
}
