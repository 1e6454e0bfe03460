import { randomInt } from 'node:crypto'
import type { Protocol } from 'tutti/transactions'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import { median } from '../harness/figures.js'
import { Forked } from '../harness/forked.js'
import type { TransactionSettings, Usage } from '../harness/transaction-member.js'

const NAMES = ['a', 'b', 'c']
const PROTOCOLS = ['group', 'two-phase', 'three-phase'] as const
const SUBJECTS = ['map.set', ...PROTOCOLS] as const
const IN_FLIGHT = 100

export interface W7Options {
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly repetitions: number
  readonly onRun?: (subject: string, perSecond: number) => void
}

export interface TransactionResult {
  readonly subject: Protocol | 'map.set'
  readonly perSecond: number
  /** Share of the rate of `map.set` in the same round. */
  readonly ofMapSet: number
  /** CPU time of all members for one call. */
  readonly cpuMicros: number
  /** Mean duration with one call at a time. */
  readonly latencyMs: number
  /** The largest live heap of a member after each round. */
  readonly heapBytes: readonly number[]
}

interface Run extends Usage {
  readonly subject: TransactionResult['subject']
  readonly perSecond: number
  readonly latencyMs: number
}

/** W7: one of three participants keeps 100 transactions in flight. The runs are interleaved with runs of `map.set`. */
export async function runW7(options: W7Options): Promise<TransactionResult[]> {
  rejectUnknownOptions('runW7', options, new Set(['seconds', 'warmUpSeconds', 'repetitions', 'onRun']))
  const runs: Run[][] = SUBJECTS.map(() => [])
  for await (const round of transactionRounds(options)) {
    for (const [i, run] of round.entries()) runs[i].push(run)
    if (runs[0].length >= options.repetitions) break
  }
  return runs.map((own, i) => ({
    subject: SUBJECTS[i],
    perSecond: median(own.map(run => run.perSecond)),
    ofMapSet: median(own.map((run, round) => run.perSecond / runs[0][round].perSecond)),
    cpuMicros: median(own.map(run => run.cpuMicros)),
    latencyMs: median(own.map(run => run.latencyMs)),
    heapBytes: own.map(run => run.heapBytes),
  }))
}

/** Yields the runs of each round, beginning with that of `map.set`, until the caller stops. */
export async function* transactionRounds(options: Omit<W7Options, 'repetitions'>): AsyncGenerator<Run[]> {
  const { seconds, warmUpSeconds, onRun } = options
  const shared = {
    group: `bench-${randomInt(2 ** 32)}`,
    port: randomInt(20_000, 30_000),
    names: NAMES,
    protocols: PROTOCOLS,
  }
  const members = NAMES.map(
    name => new Forked<number | Usage>('transaction-member.js', { ...shared, name } satisfies TransactionSettings),
  )
  const load = (subject: string, seconds: number, inFlight: number) =>
    members[0].ask({ subject, seconds, inFlight }) as Promise<number>
  const usage = () => Promise.all(members.map(member => member.ask('usage') as Promise<Usage>))
  try {
    await Promise.all(members.map(member => member.next()))
    for (const subject of SUBJECTS) await load(subject, warmUpSeconds, IN_FLIGHT)
    for (;;) {
      const round: Run[] = []
      for (const subject of SUBJECTS) {
        const latencyMs = 1_000 / (await load(subject, Math.min(seconds / 4, 1), 1))
        await usage()
        const perSecond = await load(subject, seconds, IN_FLIGHT)
        const used = await usage()
        const cpuMicros = used.reduce((sum, each) => sum + each.cpuMicros, 0) / (perSecond * seconds)
        round.push({
          subject,
          perSecond,
          latencyMs,
          cpuMicros,
          heapBytes: Math.max(...used.map(each => each.heapBytes)),
        })
        onRun?.(subject, perSecond)
      }
      yield round
    }
  } finally {
    await Promise.all(members.map(member => member.stop()))
  }
}
