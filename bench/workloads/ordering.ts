import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import type { Way } from '../harness/settings.js'
import { runInTurn, type ThroughputOptions, type WorkloadResult } from '../harness/throughput.js'

export interface W2Options extends ThroughputOptions {
  /** Size of a message. */
  readonly bytes: number
  readonly members?: number
}

const WAYS: readonly Way[] = [
  { order: 'fifo', safe: false },
  { order: 'causal', safe: false },
  { order: 'total', safe: false },
  { order: 'total', safe: true },
]

/** Runs the workload of W1 in FIFO, causal, total and safe total order. */
export async function runW2(options: W2Options): Promise<WorkloadResult[]> {
  rejectUnknownOptions(
    'runW2',
    options,
    new Set(['bytes', 'members', 'trains', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const { members = 4, bytes } = options
  return runInTurn('W2', { members, senders: members, bytes }, WAYS, options)
}
