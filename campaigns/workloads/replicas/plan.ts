import type { SeededRandom } from '../../../src/sim/random.js'
import type { ClusterOptions } from '../../cluster/options.js'

/** The deployment at the beginning of one run. */
export interface ReplicaPlan {
  readonly cluster: ClusterOptions & { readonly servers: number; readonly logs: boolean }
  /** Whether `servers` lists names. Otherwise it is a number. */
  readonly isListed: boolean
  readonly replicas: number
  readonly replicasMax: number
  readonly failureTimeoutMs: number | undefined
}

/** With three servers, there are up to nine replicas. */
const FURTHER_REPLICAS_MAX = 6

export function planOf(options: ClusterOptions, random: SeededRandom): ReplicaPlan {
  const { servers = 3, logs = random.chance(0.5), peers = random.chance(0.5), congested = false, release } = options
  const { confirm = logs && random.chance(0.7) ? 'majority' : 'all' } = options
  // The previous release knows only numbers, and lets further replicas vote. So they come after an upgrade.
  const awaitsUpgrade = release !== undefined && options.upgrade !== false
  return {
    cluster: { ...options, servers, logs, peers, congested, confirm },
    isListed: random.chance(0.5) && release === undefined,
    replicas: servers + (awaitsUpgrade ? 0 : random.below(FURTHER_REPLICAS_MAX + 1)),
    replicasMax: servers + FURTHER_REPLICAS_MAX,
    failureTimeoutMs: random.pick([undefined, 3_000]),
  }
}
