import {
  type BenchReport,
  BYZANTINE_CASES,
  type ByzantineResult,
  type FailoverResult,
  type Figures,
  type LatencyResult,
  type LossResult,
  runOneToOne,
  runScale,
  runW0,
  runW1,
  runW2,
  runW3,
  runW4,
  runW5,
  runW6,
  runW7,
  runW8,
  runW9,
  SCALE_STEPS,
  type ScalePoint,
  scaleRuns,
  type TransactionResult,
  type W1Options,
  type WorkloadResult,
  whyNoNamespaces,
} from 'tutti/bench'
import { thousands } from '../columns.js'
import { type ReportRun, warnIfBusy, withProgress } from './output.js'

/** Their aliases are w0 to w9. */
export const WORKLOADS = [
  'api',
  'throughput',
  'order',
  'latency',
  'failover',
  'loss',
  'logs',
  'transactions',
  'byzantine',
  'encryption',
] as const
export type WorkloadName = (typeof WORKLOADS)[number] | 'scale'

export interface BenchFlags {
  readonly sizes?: readonly number[]
  readonly loss: readonly number[]
  readonly members: number
  readonly groups: readonly number[]
  readonly votersMax: number
  readonly seconds: number
  readonly samples: number
  readonly repetitions?: number
  readonly trains: boolean
  readonly json?: boolean
  readonly svg?: string
}

const REPETITIONS = 3
const PROGRAM_SIZES = [100, 1000]
const SIZES = [100, 1000, 8000]
const WARM_UP_SECONDS_MAX = 3
/** Time to start and to stop the processes of a run. */
const START_SECONDS = 1
const ONE_TO_ONE_BYTES = 1000
/** The number of runs in one round of these workloads, including that of the ceiling. */
const API_RUNS = 4
const THROUGHPUT_RUNS = 2
const ORDER_RUNS = 5
const LATENCY_LOADS = 4
const LATENCY_SECONDS = 6
/** Duration of one repetition of failover. */
const FAILOVER_SECONDS = 8
const FAILOVER_REPETITIONS = 10
const FAILOVER_EVENTS = 5
const LOSS_ORDERS = 2
const LOG_BYTES = 1000
const LOG_LEVELS = 4
const TRANSACTION_RUNS = 4
const ENCRYPTION_RUNS = 4
const SEALED_BYTES = 1000
/** The approximate time that it takes to simulate one member. */
const MEMBER_SECONDS = 0.7

/** Runs workloads in the order of WORKLOADS. */
export async function runWorkloads(workloads: readonly WorkloadName[], flags: BenchFlags): Promise<BenchReport> {
  if (workloads.some(name => name !== 'scale')) await warnIfBusy()
  const report: BenchReport = { programs: [], results: [] }
  if (workloads.includes('api')) report.programs = await bySize('api', API_RUNS, PROGRAM_SIZES, flags, runW0)
  if (workloads.includes('throughput')) report.results.push(...(await throughput(flags)))
  if (workloads.includes('order')) report.results.push(...(await orders(flags)))
  if (workloads.includes('latency')) report.latency = await latency(flags)
  if (workloads.includes('failover')) report.failover = await failover(flags)
  if (workloads.includes('loss')) report.loss = await loss(flags)
  if (workloads.includes('logs')) report.logs = await bySize('logs', LOG_LEVELS, [LOG_BYTES], flags, runW6)
  if (workloads.includes('transactions')) report.transactions = await transactions(flags)
  if (workloads.includes('byzantine')) report.byzantine = await byzantine(flags)
  if (workloads.includes('encryption'))
    report.sealing = await bySize('encryption', ENCRYPTION_RUNS, [SEALED_BYTES], flags, runW9)
  if (workloads.includes('scale')) report.scale = await scale(flags)
  return report
}

const warmUpOf = ({ seconds }: BenchFlags) => Math.min(WARM_UP_SECONDS_MAX, seconds)

const lengthOf = (flags: BenchFlags) => ({
  seconds: flags.seconds,
  warmUpSeconds: warmUpOf(flags),
  repetitions: flags.repetitions ?? REPETITIONS,
})

const secondsOf = (runs: number, flags: BenchFlags) => runs * (flags.seconds + warmUpOf(flags) + START_SECONDS)

/**
 * Runs a workload with each message size.
 * @param roundRuns  the number of its runs for one size and one repetition
 */
function bySize<Result>(
  label: string,
  roundRuns: number,
  defaultSizes: readonly number[],
  flags: BenchFlags,
  run: (options: SizeOptions & { readonly members: number }) => Promise<Result[]>,
): Promise<Result[]> {
  const { sizes = defaultSizes, members, repetitions = REPETITIONS } = flags
  const runs = sizes.length * repetitions * roundRuns
  return withProgress(label, runs, secondsOf(runs, flags), async step => {
    const results: Result[] = []
    for (const bytes of sizes) results.push(...(await run({ ...optionsOf(flags, label, bytes, step), members })))
    return results
  })
}

async function throughput(flags: BenchFlags): Promise<WorkloadResult[]> {
  const { sizes = SIZES, members, repetitions = REPETITIONS } = flags
  const runs = (sizes.length + 1) * repetitions * THROUGHPUT_RUNS
  return withProgress('throughput', runs, secondsOf(runs, flags), async step => {
    const results: WorkloadResult[] = []
    for (const bytes of sizes)
      results.push(...(await runW1({ ...optionsOf(flags, 'throughput', bytes, step), trains: flags.trains, members })))
    results.push(
      ...(await runOneToOne({ ...optionsOf(flags, 'one to one', ONE_TO_ONE_BYTES, step), trains: flags.trains })),
    )
    return results
  })
}

const orders = (flags: BenchFlags): Promise<WorkloadResult[]> =>
  bySize('order', ORDER_RUNS, SIZES, flags, options => runW2({ ...options, trains: flags.trains }))

type SizeOptions = Omit<W1Options, 'trains'>

function optionsOf(flags: BenchFlags, label: string, bytes: number, step: ReportRun): SizeOptions {
  return {
    ...lengthOf(flags),
    bytes,
    onRun: (program, figures) => step(`${label}, ${bytes} B: ${program} ${rate(figures)}`),
  }
}

async function latency(flags: BenchFlags): Promise<LatencyResult> {
  const { members, seconds, samples, repetitions = REPETITIONS } = flags
  const runs = repetitions * (1 + LATENCY_LOADS)
  return withProgress('latency', runs, secondsOf(repetitions, flags) + runs * LATENCY_SECONDS, step =>
    runW3({
      members,
      seconds,
      samples,
      repetitions,
      onRun: (name, { p50Ms, p99Ms }) => step(`latency, ${name}: p50 ${p50Ms.toFixed(3)}, p99 ${p99Ms.toFixed(3)} ms`),
    }),
  )
}

async function failover({ members, repetitions = FAILOVER_REPETITIONS }: BenchFlags): Promise<FailoverResult> {
  return withProgress('failover', repetitions * FAILOVER_EVENTS, repetitions * FAILOVER_SECONDS, step =>
    runW4({ members, repetitions, onRun: (event, viewMs) => step(`failover, ${event}: ${viewMs.toFixed(0)} ms`) }),
  )
}

async function loss(flags: BenchFlags): Promise<LossResult | { readonly skipped: string }> {
  const { members, repetitions = REPETITIONS } = flags
  const skipped = whyNoNamespaces()
  if (skipped !== undefined) return { skipped }
  const runs = repetitions * LOSS_ORDERS * flags.loss.length
  return withProgress('loss', runs, secondsOf(runs, flags), step =>
    runW5({
      members,
      lossPercents: flags.loss,
      ...lengthOf(flags),
      onRun: (name, figures) => step(`loss, ${name}: ${rate(figures)}`),
    }),
  )
}

async function transactions(flags: BenchFlags): Promise<TransactionResult[]> {
  const { seconds, repetitions = REPETITIONS } = flags
  const runs = repetitions * TRANSACTION_RUNS
  return withProgress(
    'transactions',
    runs,
    secondsOf(TRANSACTION_RUNS, flags) + (runs - TRANSACTION_RUNS) * (seconds + 1),
    step =>
      runW7({
        ...lengthOf(flags),
        onRun: (subject, calls) => step(`transactions, ${subject}: ${thousands(calls)} calls/s`),
      }),
  )
}

/** Uses the largest group of 3k + 1 that `members` allows, and at least four. */
function byzantine(flags: BenchFlags): Promise<ByzantineResult[]> {
  const length = lengthOf(flags)
  const runs = length.repetitions * BYZANTINE_CASES.length
  const members = Math.max(4, flags.members - ((flags.members - 1) % 3))
  return withProgress('byzantine', runs, runs * (length.seconds + length.warmUpSeconds), step =>
    runW8({ ...length, members, onRun: ({ name }) => step(`byzantine, N = ${members}: ${name}`) }),
  )
}

function scale({ groups: sizes, votersMax }: BenchFlags): Promise<ScalePoint[]> {
  const runs = scaleRuns({ sizes, votersMax })
  const seconds = MEMBER_SECONDS * runs.reduce((sum, { members }) => sum + members, 0)
  return withProgress('scale', runs.length * SCALE_STEPS.length, seconds, step =>
    runScale({
      sizes,
      votersMax,
      onStep: (run, name) => step(`${thousands(run.members)} members, ${run.votersMax ?? 'all'} voters: ${name}`),
    }),
  )
}

const rate = ({ messagesPerSecond }: Figures): string => `${thousands(messagesPerSecond)} messages/s`
