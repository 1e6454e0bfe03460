import type { LogOptions } from '../../../src/runtime/join-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { type ClusterOptions, hasAllStakeholders } from '../../cluster/options.js'
import type { OutageScope } from './history.js'

/** The deployment of one run. */
export interface OutagePlan extends OutageScope {
  /** Hosts move from the previous release to the current one. */
  readonly hasUpgrade: boolean
  /** The last of the servers is a witness. */
  readonly hasWitness: boolean
  /** All servers are witnesses, as with `tutti serve`, and one more client is there from the start. */
  readonly isServed: boolean
  /** The members with `voter: false` and without a log that join after the founding. They use the map and the lock. */
  readonly clients: number
  /** Hosts beyond `servers`, which start after the founding. */
  readonly extraPods: number
  /** Any number of hosts may vote. With `servers`, that takes `quorumMin`. */
  readonly hasFurtherVoters: boolean
  /** Each process has a new name, as without the option `name`. Otherwise it has that of its host. */
  readonly hasNewNames: boolean
  /** A process gets the port of the last one on its host, as it does unless another program has taken it. */
  readonly reusesPorts: boolean
  readonly log: Omit<LogOptions, 'dir'> | undefined
  readonly latencyMs: readonly [min: number, max: number]
  readonly outages: number
  /** Above the default, servers with seats give each other pledges. */
  readonly failureTimeoutMs: number | undefined
}

export function planOf(random: SeededRandom, options: ClusterOptions): OutagePlan {
  const { votersMax, release, upgrade = true } = options
  const servers = options.servers ?? Math.min(random.pick([3, 3, 3, 4, 5, 5]), votersMax ?? Infinity)
  const hasLogs = options.logs ?? random.chance(0.5)
  // Without a stated size, each empty log may found a history of its own.
  const otherSize = hasLogs ? 'quorumMin' : random.pick(['quorumMin', 'none', 'none'] as const)
  const size = options.servers !== undefined || random.chance(hasLogs ? 0.8 : 0.6) ? 'servers' : otherSize
  const drawn: Omit<OutagePlan, 'hasFurtherVoters' | 'hasAllStakeholders'> = {
    servers,
    size,
    hasLogs,
    hasUpgrade: release !== undefined && upgrade,
    hasWitness: servers > 2 && random.chance(0.25),
    isServed: false,
    // With `peers`, barriers between clients need two of them.
    clients: options.peers ? random.pick([0, 1, 2, 2]) : Number(random.chance(0.25)),
    extraPods: votersMax === undefined ? Number(random.chance(0.2)) : votersMax - servers + 1 + random.below(3),
    hasNewNames: random.chance(0.3),
    reusesPorts: random.chance(0.7),
    log: hasLogs
      ? {
          sync: random.pick(['always', 'interval', 'never'] as const),
          checkpointBytes: random.pick([undefined, undefined, 1_000, 4_096]),
        }
      : undefined,
    latencyMs: random.chance(0.2) ? [2, 10] : [0.05, 0.5],
    outages: random.pick([2, 3, 4]),
    failureTimeoutMs: hasLogs && size === 'servers' && random.chance(0.3) ? 2_500 : undefined,
  }
  const hasFurtherVoters = size !== 'servers' || drawn.extraPods > 0
  const plan = {
    ...drawn,
    hasFurtherVoters,
    hasAllStakeholders: hasAllStakeholders({ servers, hasFurtherVoters }, hasLogs),
  }
  const mayBeServed = plan.hasWitness && hasLogs && size === 'servers'
  return mayBeServed && random.chance(0.5) ? { ...plan, isServed: true, clients: Math.max(1, plan.clients) } : plan
}
