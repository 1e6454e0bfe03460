import type { WorkloadResult } from '../harness/throughput.js'
import type { ScalePoint } from '../scale/experiment.js'
import type { ProgramResult } from '../workloads/api-styles.js'
import type { ByzantineResult } from '../workloads/byzantine.js'
import type { FailoverResult } from '../workloads/failover.js'
import type { LatencyResult } from '../workloads/latency.js'
import type { LogResult } from '../workloads/logging.js'
import type { LossResult } from '../workloads/loss.js'
import type { SealingResult } from '../workloads/sealing.js'
import type { TransactionResult } from '../workloads/transactions.js'

/** Results of the workloads that ran. */
export interface BenchReport {
  programs: ProgramResult[]
  results: WorkloadResult[]
  latency?: LatencyResult
  failover?: FailoverResult
  loss?: LossResult | { readonly skipped: string }
  byzantine?: ByzantineResult[]
  sealing?: SealingResult[]
  logs?: LogResult[]
  transactions?: TransactionResult[]
  scale?: ScalePoint[]
}

/** Output of `tutti bench --json`. */
export interface BenchOutput extends BenchReport {
  readonly version: string
  readonly machine: { readonly cpu: string | undefined; readonly cpus: number; readonly node: string }
  readonly members: number
}
