import type { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { ORDERS } from '../../../src/wire/order.js'
import { type ClusterOptions, namesOf } from '../../cluster/options.js'
import { congestionRandom } from '../../congestion.js'
import type { SteadyCall, SteadySite } from './history.js'

export interface SteadyOptions extends ClusterOptions {
  /** The number of members. Those beyond `servers` are clients. Default: 3 to 30, drawn from the seed. */
  readonly members?: number | undefined
}

/** The protocols change above 4, 8 and 16 members. */
const SIZES = [3, 4, 5, 6, 8, 9, 10, 12, 17, 20, 30]
export const LATENCY_MS = [0.05, 0.2] as const
const MBIT = 125
/** The queue of a port that the group shares with a TCP flow. */
const SHARED_QUEUE_BYTES = 65_536

/** The link of one host. All other hosts are on a gigabit LAN. */
interface OddLink {
  readonly host: string
  readonly bytesPerMs: number
  /** Each way. */
  readonly delayMs: number
  /** Whether a TCP flow competes for it while the run has trouble. */
  readonly isShared: boolean
}

/** What a seed decides before its run begins. */
export interface SteadyPlan {
  readonly hosts: readonly string[]
  readonly site: SteadySite
  readonly link: OddLink
  readonly receiveBufferBytes: number
}

export function planOf(seed: number, options: SteadyOptions, random: SeededRandom): SteadyPlan {
  const membersMin = Math.max(2, options.servers ?? 0, (options.votersMax ?? 0) + 1)
  const { members = Math.max(membersMin, random.pick(SIZES)) } = options
  if (!Number.isInteger(members) || members < membersMin)
    throw new RangeError(`members must be a whole number of at least ${membersMin}, not ${members}`)
  const hosts = namesOf(members)
  const isShared = congestionRandom(seed, options) !== undefined
  const kind = isShared ? 'slow' : random.pick(['even', 'even', 'slow', 'distant'])
  const bytesPerMs = MBIT * (kind === 'slow' ? random.pick([50, 100]) : 1_000)
  const delayMs = kind === 'distant' ? random.pick([2, 10]) : 0
  const site = {
    members,
    hasPeers: random.chance(0.5) || options.peers === true,
    hasFollowers: options.votersMax !== undefined,
    disks: (options.logs ?? random.chance(0.3)) ? (options.servers ?? options.votersMax ?? members) : 0,
    roundTripMs: 2 * (LATENCY_MS[1] + delayMs) + (isShared ? SHARED_QUEUE_BYTES / bytesPerMs : 0),
    bytesPerMs,
  }
  const link = { host: random.pick(hosts), bytesPerMs, delayMs, isShared }
  return { hosts, site, link, receiveBufferBytes: random.pick([212_992, 4_194_304]) }
}

export function install(sim: Simulation, { host, bytesPerMs, delayMs, isShared }: OddLink): void {
  sim.shape({ bytesPerMs, ...(isShared && { queueBytes: SHARED_QUEUE_BYTES }) }, host)
  for (const scope of [{ from: host }, { to: host }]) sim.impair({ delayMs: [delayMs, delayMs] }, scope)
}

/** Draws a message, a write or a request of that host. */
export function callOf(host: string, bytes: number, hosts: readonly string[], random: SeededRandom): SteadyCall {
  const kind = random.pick(['send', 'send', 'send', 'write', 'write', 'request'] as const)
  if (kind === 'send') return { kind, host, bytes, order: random.pick(ORDERS), safe: random.chance(0.6) }
  if (kind === 'write') return { kind, host, bytes }
  return { kind, host, bytes, to: random.pick(hosts.filter(each => each !== host)) }
}
