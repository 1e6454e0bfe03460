import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import type { JoinOptions } from '../../src/runtime/join-options.js'
import type { PacketPeriod } from '../../src/sim/account/packet-log.js'
import type { SeededRandom } from '../../src/sim/random.js'
import type { Release } from '../../src/sim/release.js'
import { MEMBERS_MAX, SERVERS_MAX, VOTERS_MAX_MIN } from '../../src/wire/limits.js'
import type { CongestionOptions } from '../congestion.js'

/** How the members of a workload are deployed. Every workload takes these options. */
export interface ClusterOptions extends CongestionOptions {
  /**
   * If true, the members keep logs in every seed, and if false, in none. By default the workload draws it from the
   * seed.
   */
  readonly logs?: boolean | undefined
  /** Encrypts the group: the members have a secret, and rotate it every three seconds. Default: false. */
  readonly sealed?: boolean | undefined
  /**
   * Takes multicast away: the members find each other through a name in `peers`, whose records may lag. Default: false.
   */
  readonly peers?: boolean | undefined
  /** The `votersMax` option of the members. There are more hosts than that, so the group has followers. */
  readonly votersMax?: number | undefined
  /** The `servers` option of the members, at least 2. Without `votersMax`, it is also the number of hosts. */
  readonly servers?: number | undefined
  /**
   * The `confirm` option of the servers. 'majority' needs `servers` and `logs: true`, and rolling restarts then switch
   * it off and on. Default: 'all'.
   */
  readonly confirm?: 'all' | 'majority' | undefined
  /** The previous release, from `loadRelease`. Hosts begin with it, and are upgraded when they restart. */
  readonly release?: Release | undefined
  /** If false, all hosts keep that release. Default: true. */
  readonly upgrade?: boolean | undefined
  /** Adds the packets of this period of simulated time to the `lines` of a run. It does not change the run. */
  readonly packets?: PacketPeriod | undefined
}

/** The options for the processes that start now. An operator may have changed them. */
export interface DeployedOptions extends ClusterOptions {
  readonly failureTimeoutMs?: number | undefined
  /** The names of the `servers`, which the members then pass in place of their number. */
  readonly roster?: readonly string[] | undefined
  /**
   * More processes may vote than `servers` says, so they accept the risk with `quorumMin`. Default: if there are
   * followers.
   */
  readonly hasFurtherVoters?: boolean | undefined
}

/** The simulated network resolves it. */
const PEERS_NAME = 'members.test'

const CLUSTER_OPTIONS = [
  'logs',
  'sealed',
  'peers',
  'votersMax',
  'servers',
  'confirm',
  'release',
  'upgrade',
  'congested',
  'packets',
]

/** @param own  the options that the workload has besides those of the cluster */
export const rejectUnknownWorkloadOptions = (
  workload: string,
  options: ClusterOptions,
  own: readonly string[] = [],
): void => rejectUnknownOptions(`the workload ${workload}`, options, new Set([...own, ...CLUSTER_OPTIONS]))

export const majorityOf = (count: number): number => (count >> 1) + 1

/** @throws RangeError if the options make no sense together */
export function checkClusterOptions(options: ClusterOptions): void {
  const { logs, sealed, peers, congested, votersMax, servers, confirm = 'all', upgrade } = options
  for (const [name, value] of Object.entries({ logs, sealed, peers, congested, upgrade }))
    if (value !== undefined && typeof value !== 'boolean')
      throw new TypeError(`${name} must be true or false, not ${value}`)
  if (options.packets !== undefined) checkPeriod(options.packets)
  checkCount('votersMax', votersMax, VOTERS_MAX_MIN, MEMBERS_MAX)
  checkCount('servers', servers, 2, SERVERS_MAX)
  if (servers !== undefined && votersMax !== undefined && servers > votersMax)
    throw new RangeError(`all servers vote, so there cannot be ${servers} of them with at most ${votersMax} voters`)
  if (confirm !== 'all' && confirm !== 'majority')
    throw new RangeError(`confirm must be 'all' or 'majority', not ${confirm}`)
  if (confirm === 'majority' && !(logs && servers)) throw new RangeError("confirm: 'majority' needs logs and servers")
}

function checkPeriod(period: PacketPeriod): void {
  const isPair = Array.isArray(period) && period.length === 2 && period.every(ms => typeof ms === 'number')
  if (!(isPair && period[0] >= 0 && period[0] <= period[1]))
    throw new RangeError(`packets must be [fromMs, toMs] with 0 <= fromMs <= toMs, not ${JSON.stringify(period)}`)
}

function checkCount(name: string, value: number | undefined, min: number, max: number): void {
  if (value !== undefined && !(Number.isInteger(value) && value >= min && value <= max))
    throw new RangeError(`${name} must be a whole number from ${min} to ${max}, not ${value}`)
}

/** Returns member names: a to z, then z1, z2 and so on. */
export const namesOf = (count: number): string[] =>
  Array.from({ length: count }, (_, i) => (i < 26 ? String.fromCharCode(97 + i) : `z${i - 25}`))

/** The number of hosts that the options ask for, or else one of `sizes`. */
export function sizeOf({ votersMax, servers }: ClusterOptions, random: SeededRandom, sizes: readonly number[]): number {
  return votersMax === undefined ? (servers ?? random.pick(sizes)) : votersMax + 1 + random.below(4)
}

const acceptsFurtherVoters = ({ votersMax, hasFurtherVoters }: DeployedOptions): boolean =>
  hasFurtherVoters ?? votersMax !== undefined

/** Whether the group admits only `servers` voters and one standby. */
export const limitsVoters = (options: DeployedOptions): boolean =>
  options.servers !== undefined && !acceptsFurtherVoters(options)

/** Whether the servers that a new lineage waits for are all processes that can vote, so that no merge can lose data. */
export const hasAllStakeholders = (options: DeployedOptions, hasLogs: boolean): boolean =>
  limitsVoters(options) && !hasLogs

/** Combines the options of the cluster with an application's own. */
export function joinOptionsOf(cluster: DeployedOptions, own: JoinOptions): JoinOptions {
  const { logs, votersMax, confirm, failureTimeoutMs = own.failureTimeoutMs } = cluster
  const servers = cluster.roster ?? cluster.servers
  const peers = cluster.peers ? [PEERS_NAME] : undefined
  const options = { ...(logs && { log: { dir: 'log' } }), peers, votersMax, servers, ...own, failureTimeoutMs }
  // Each process has a host of its own, so a group without a size must accept the risk.
  if (options.servers === undefined)
    return { ...options, quorumMin: options.quorumMin ?? (own.byzantine ? undefined : 1) }
  // `servers` implies `expect` and `quorumMin`. Stating the latter lifts the limit on the voters.
  const isStated = acceptsFurtherVoters(cluster) && options.voter !== false
  const quorumMin = isStated && typeof options.servers === 'number' ? majorityOf(options.servers) : undefined
  return { ...options, ...(options.log && { confirm }), expect: undefined, quorumMin }
}
