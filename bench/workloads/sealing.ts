import { randomBytes } from 'node:crypto'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { type Compared, Contest } from '../harness/contest.js'
import { median, mediansOf, type ThroughputFigures } from '../harness/figures.js'
import { figuresOf, type Periods } from '../harness/throughput.js'

export interface W9Options extends Periods {
  /** Size of a message. */
  readonly bytes: number
  /** Default 4. All of them send. */
  readonly members?: number
  /** Number of rounds. Each case runs once in each round. Default 3. */
  readonly repetitions?: number
  /** Called after each run. */
  readonly onRun?: (name: string, figures: ThroughputFigures) => void
}

/** Medians of all runs of one case. */
export interface SealingResult extends ThroughputFigures {
  readonly name: string
  readonly bytes: number
  /** CPU time for one delivery, relative to the unencrypted group that ran just before. */
  readonly cpuRatio: number
}

/** Measures FIFO order in a group with encryption and in one without, each with and without koffi. */
export async function runW9(options: W9Options): Promise<SealingResult[]> {
  rejectUnknownOptions(
    'runW9',
    options,
    new Set(['bytes', 'members', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const { bytes, members = 4, repetitions = 3, seconds = 5, warmUpSeconds = 3, onRun } = options
  const results: SealingResult[] = []
  for (const addons of [true, false]) {
    const cases = [undefined, randomBytes(16).toString('hex')].map(secret => ({
      name: `${secret ? 'sealed' : 'open'}${addons ? '' : ', without koffi'}`,
      secret,
      runs: [] as Compared[],
    }))
    for (let round = 0; round < repetitions; round++) {
      const contest = new Contest({ members, senders: members, bytes, trains: true })
      try {
        for (const { secret } of cases) await contest.add({ order: 'fifo', safe: false, secret, addons })
        await contest.warmUp(warmUpSeconds)
        for (const [i, run] of (await contest.measure(seconds)).entries()) {
          cases[i].runs.push(run)
          onRun?.(cases[i].name, figuresOf(run))
        }
      } finally {
        await contest.close()
      }
    }
    for (const { name, runs } of cases)
      results.push({ name, bytes, ...mediansOf(runs), cpuRatio: median(runs.map(run => run.cpuRatio)) })
  }
  return results
}
