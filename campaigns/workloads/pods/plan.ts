import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { CROWD } from '../../cluster/cluster.js'
import type { ClusterOptions } from '../../cluster/options.js'

/**
 * How the pods are deployed:
 * - 'scaling': every pod votes, and no option states their number;
 * - 'continuing': the same with `partition: 'continue'`;
 * - 'deployment': `servers` without logs;
 * - 'stateful': `servers` with logs, whose names and disks follow them to new addresses;
 * - 'served': the same with dedicated servers.
 */
export type Form = 'scaling' | 'continuing' | 'deployment' | 'stateful' | 'served'

export interface PodPlan {
  readonly form: Form
  readonly cluster: ClusterOptions
  /** The further options of a server. */
  readonly server: JoinOptions
  readonly clients: number
  readonly loss: number
  /** How far the slowest cache lags behind DNS. */
  readonly dnsLagMs: number
  /** Whether new pods get the addresses of deleted ones. */
  readonly reusesAddresses: boolean
}

/** The value that the manual recommends for a cloud. */
export const FAILURE_TIMEOUT_MS = 3_000

const OPTIONS: Readonly<Record<Form, JoinOptions>> = {
  scaling: { quorumMin: 1 },
  continuing: { partition: 'continue' },
  deployment: {},
  stateful: {},
  served: { witness: true, receive: true },
}
const CLIENTS: Readonly<Record<Form, readonly number[]>> = {
  scaling: [0, 0, 1, 2],
  continuing: [0],
  deployment: [0, 1, 2],
  stateful: [0, 1, 2],
  served: [2, 3],
}

export const hasLogs = (form: Form): boolean => form === 'stateful' || form === 'served'
export const scales = (form: Form): boolean => form === 'scaling' || form === 'continuing'

export function planOf(options: ClusterOptions, random: SeededRandom): PodPlan {
  const fits = (form: Form): boolean =>
    hasLogs(form) === (options.logs ?? hasLogs(form)) && (options.servers === undefined || !scales(form))
  const form = random.pick((Object.keys(OPTIONS) as Form[]).filter(fits))
  const logs = hasLogs(form)
  const confirm = random.chance(0.7) && logs ? 'majority' : 'all'
  const cluster: ClusterOptions = {
    ...options,
    logs,
    servers: scales(form) ? undefined : (options.servers ?? 3),
    confirm: options.confirm ?? confirm,
    peers: options.peers ?? random.chance(0.8),
    sealed: options.sealed ?? random.chance(0.3),
    congested: options.congested ?? false,
  }
  return {
    form,
    cluster,
    server: { failureTimeoutMs: FAILURE_TIMEOUT_MS, ...OPTIONS[form] },
    clients: form !== 'continuing' && random.chance(CROWD.share) ? CROWD.clients : random.pick(CLIENTS[form]),
    loss: random.pick([0, 0, 0.005, 0.02]),
    dnsLagMs: random.pick([0, 1_000, 5_000, 5_000, 30_000]),
    reusesAddresses: random.chance(0.5),
  }
}
