import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import type { Way } from '../harness/settings.js'
import { runInTurn, type ThroughputOptions, type WorkloadResult } from '../harness/throughput.js'

export interface W1Options extends ThroughputOptions {
  /** Size of a message. */
  readonly bytes: number
}

const FIFO: Way = { order: 'fifo', safe: false }

/** FIFO order. All members send as fast as flow control permits. */
export async function runW1(options: W1Options & { readonly members?: number }): Promise<WorkloadResult[]> {
  rejectUnknownOptions(
    'runW1',
    options,
    new Set(['bytes', 'members', 'trains', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const { members = 4, bytes } = options
  return runInTurn('W1', { members, senders: members, bytes }, [FIFO], options)
}

/** One sender and one receiver. The figures are those of the receiver. */
export async function runOneToOne(options: W1Options): Promise<WorkloadResult[]> {
  rejectUnknownOptions(
    'runOneToOne',
    options,
    new Set(['bytes', 'trains', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']),
  )
  const shape = { members: 2, senders: 1, bytes: options.bytes }
  return runInTurn('one to one', shape, [FIFO], options)
}
