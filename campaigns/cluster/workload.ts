import { checkers } from '../../src/sim/checkers/index.js'
import type { Verdict, Workload } from '../workload.js'
import { FOUNDING_CHECKERS } from './founding-auditor.js'
import { LOCK_CHECKERS } from './lock-auditor.js'
import { LOSS_CHECKERS } from './loss-auditor.js'
import { type ClusterOptions, checkClusterOptions, rejectUnknownWorkloadOptions } from './options.js'
import { LAGGARD_CHECKERS, PROGRESS_CHECKERS } from './progress.js'

interface WorkloadPlan<Options> {
  readonly name: string
  /** The names of its own checkers. Those of messages and views apply too. */
  readonly guarantees: readonly string[]
  /** Default: true. */
  readonly hasDrills?: boolean
  /** Its options besides those of the cluster. */
  readonly ownOptions?: readonly string[]
  readonly Run: new (seed: number, options: Options) => { play(): Promise<Verdict> }
}

/** @throws RangeError if the options make no sense together */
export function clusterWorkload<Options extends ClusterOptions>(
  options: Options,
  plan: WorkloadPlan<Options>,
): Workload {
  const { name, guarantees, hasDrills = true, ownOptions, Run } = plan
  rejectUnknownWorkloadOptions(name, options, ownOptions)
  checkClusterOptions(options)
  const ofDrills = { ...PROGRESS_CHECKERS, ...LOCK_CHECKERS, ...(options.confirm === 'majority' && LAGGARD_CHECKERS) }
  return {
    guarantees: [
      ...guarantees,
      ...Object.keys({ ...LOSS_CHECKERS, ...FOUNDING_CHECKERS, ...(hasDrills && ofDrills) }),
      ...checkers.map(each => each.name),
    ],
    run: seed => new Run(seed, options).play(),
  }
}
