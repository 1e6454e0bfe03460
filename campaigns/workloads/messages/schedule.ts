import type { Order } from '../../../src/base/types.js'
import { SeededRandom } from '../../../src/sim/random.js'
import {
  type ClusterOptions,
  checkClusterOptions,
  majorityOf,
  namesOf,
  rejectUnknownWorkloadOptions,
} from '../../cluster/options.js'
import { congestionRandom } from '../../congestion.js'
import { OrderMix } from '../../order-mix.js'
import { compoundFaultOf } from './compound-faults.js'
import { FAULTS_FROM_MS, type Fault, type FaultKind, faultsOf, inStorms, linkFaultsOf } from './faults.js'
import { replicasOf, type ScheduledReplica, type ScheduledState, stateOf } from './state-plan.js'

/** The plan of one run, drawn from a seed: joins, leaves, messages and faults. */
export interface Schedule extends Omit<ClusterOptions, 'congested'> {
  readonly seed: number
  /**
   * The length of the run in simulated time. After four fifths of it, all faults have ended and killed members are
   * back. The rest is for recovery.
   */
  readonly durationMs: number
  readonly members: readonly ScheduledMember[]
  readonly messages: readonly ScheduledMessage[]
  readonly faults: readonly Fault[]
  /** The option `limits.windowBytesMax` of `join`, or undefined for its default. */
  readonly windowBytesMax: number | undefined
  /** Always on if packets are corrupted, because nothing else detects corrupted payloads. */
  readonly payloadChecksum: boolean
  /** Undefined if the members' applications have no state. */
  readonly state: ScheduledState | undefined
  readonly replicas: readonly ScheduledReplica[]
}

export interface ScheduledMember {
  readonly name: string
  readonly joinsAtMs: number
  /** Infinity for a member that stays to the end. */
  readonly leavesAtMs: number
  /** How long the member takes to process each message. With 0, it uses listeners. */
  readonly readsMs: number
}

export interface ScheduledMessage {
  readonly atMs: number
  readonly from: string
  readonly bytes: number
  /** The receiver, or undefined for the whole group. */
  readonly to: string | undefined
  /** Order and safety have no effect on a message to one member. */
  readonly order: Order
  readonly safe: boolean
}

/** Options of the messages workload. With `votersMax`, the faults of large groups are drawn too. */
export interface ScheduleOptions extends ClusterOptions {
  /**
   * The number of members, at least 2. Default: four times `votersMax`, or else `servers`. Without either it is drawn:
   * usually 5 to 8, sometimes 2 to 4, and sometimes 10 to 12, so that members suppress NACKs.
   */
  readonly members?: number
  /** The length of a run in simulated seconds, at least 10. Default: 60. */
  readonly seconds?: number
  /** The number of messages. Default: 200. Each fault of the switch adds a flood of large messages. */
  readonly messages?: number
  /**
   * The number of faults, or their kinds. Default: a number drawn from 3 to 6. If you set it, congestion is added only
   * with `congested: true`.
   */
  readonly faults?: number | readonly FaultKind[]
  /** Order classes of the messages. Default: all. Some seeds use only one of them. */
  readonly orders?: readonly Order[]
}

/** The longest duration of a burst. */
const SPREAD_MS_MAX = 20
const SETTLED_MS = 2_000
/** Each sender of a flood sends up to this much at once: more than most queues of a congested switch hold. */
const FLOOD_BYTES_MAX = 300_000
const MEMBERS_MIN = 2
const SECONDS_MIN = 10

/** @throws RangeError if the options make no sense together */
export function checkScheduleOptions(options: ScheduleOptions): void {
  const { members, seconds, messages, servers } = options
  rejectUnknownWorkloadOptions('messages', options, ['members', 'seconds', 'messages', 'faults', 'orders'])
  checkClusterOptions(options)
  atLeast('members', members ?? MEMBERS_MIN, MEMBERS_MIN)
  atLeast('seconds', seconds ?? SECONDS_MIN, SECONDS_MIN)
  atLeast('messages', messages ?? 0, 0)
  if (servers !== undefined) atLeast(`with ${servers} servers, members`, members ?? servers, servers)
}

export function scheduleOf(seed: number, options: ScheduleOptions = {}): Schedule {
  checkScheduleOptions(options)
  const { members: count, seconds = 60, messages = 200, logs, sealed, votersMax, servers, release, upgrade } = options
  const root = new SeededRandom(seed)
  const random = root.fork()
  // A separate generator, so that the rest of a schedule does not depend on its order classes.
  const mix = new OrderMix(options.orders, root.fork())
  const states = root.fork()
  const durationMs = seconds * 1_000
  const names = namesOf(count ?? (votersMax === undefined ? (servers ?? sizeOfGroup(random)) : 4 * votersMax))
  // Two full sets of servers with empty logs would each found a group, and such groups never merge.
  const faultsFromMs = logs && servers && names.length >= 2 * servers ? FAULTS_FROM_MS : 0
  const faults = inStorms(
    faultsOf(options.faults ?? 3 + random.below(4), names, durationMs, random, votersMax),
    durationMs,
    random,
  ).filter(({ atMs }) => atMs >= faultsFromMs)
  const compound = root.fork()
  if (options.faults === undefined && compound.chance(0.25))
    faults.push(...compoundFaultOf(names, durationMs, compound))
  // A member that restarts after the others have left must still find as many as it expects.
  const expected = logs ? majorityOf(servers ?? names.length) : (servers ?? 0)
  // Any leaver may hold a seat, and a fault may keep the spare members from taking it.
  const spares = servers && logs ? names.length - servers : 0
  const members = membersOf(names, names.length - expected - spares, faults, durationMs, random)
  const ordinary = messagesOf(messages, members, faults, mix, durationMs, random)
  const congested = options.congested ?? (options.faults === undefined ? undefined : false)
  const congestion = congestionRandom(seed, { congested })
  if (congestion !== undefined) faults.push(...linkFaultsOf(faults, names, durationMs, congestion))
  const floods = faults.flatMap(fault => ('link' in fault ? floodOf(fault, members, mix, congestion ?? random) : []))
  return {
    seed,
    durationMs,
    members,
    messages: [...ordinary, ...floods].sort((a, b) => a.atMs - b.atMs),
    faults,
    windowBytesMax: random.chance(0.3) ? 16_384 * (1 + random.below(4)) : undefined,
    payloadChecksum: random.chance(0.1) || faults.some(fault => fault.kind === 'corrupt'),
    logs,
    sealed,
    peers: options.peers,
    votersMax,
    servers,
    confirm: options.confirm,
    release,
    upgrade,
    packets: options.packets,
    state: stateOf(states),
    replicas: replicasOf(names, durationMs, states),
  }
}

function atLeast(what: string, value: number, min: number): void {
  if (!(value >= min && value < Infinity)) throw new RangeError(`${what} must be at least ${min}, not ${value}`)
}

function sizeOfGroup(random: SeededRandom): number {
  const draw = random.fraction()
  return draw < 0.15 ? 10 + random.below(3) : draw < 0.3 ? 2 + random.below(3) : 5 + random.below(4)
}

function membersOf(
  names: readonly string[],
  leaversMax: number,
  faults: readonly Fault[],
  durationMs: number,
  random: SeededRandom,
): ScheduledMember[] {
  // Members that are paused or killed must join early and stay.
  const struck = new Set(faults.flatMap(fault => ('member' in fault ? [fault.member] : [])))
  const spared = names.filter(name => !struck.has(name))
  const some = () => (spared.length > 0 ? [random.pick(spared), random.pick(spared)].slice(0, random.below(3)) : [])
  const late = new Set(some())
  const leaving = new Set(some().slice(0, leaversMax))
  const slow = random.chance(0.3) ? random.pick(names) : undefined
  return names.map(name => {
    const joinsAtMs = late.has(name) ? random.between(3_000, durationMs * 0.5) : random.between(0, 300)
    const leavesAtMs = leaving.has(name) ? random.between(durationMs * 0.55, durationMs * 0.9) : Infinity
    return { name, joinsAtMs, leavesAtMs, readsMs: name === slow ? random.between(1, 20) : 0 }
  })
}

/** Bursts and single messages with idle time between them, mostly during faults, joins and leaves. */
function messagesOf(
  count: number,
  members: readonly ScheduledMember[],
  faults: readonly Fault[],
  mix: OrderMix,
  durationMs: number,
  random: SeededRandom,
): ScheduledMessage[] {
  const changesMs = members
    .flatMap(member => [member.joinsAtMs, member.leavesAtMs])
    .filter(atMs => atMs > FAULTS_FROM_MS && atMs < Infinity)
  const burstAtMs = (): number => {
    const draw = random.fraction()
    if (draw < 0.5 && faults.length > 0) {
      const { atMs, untilMs } = random.pick(faults)
      return random.between(atMs, untilMs)
    }
    if (draw < 0.7 && changesMs.length > 0) return random.pick(changesMs) + random.between(-10, 30)
    return random.between(1_000, durationMs * 0.85)
  }
  const messages: ScheduledMessage[] = []
  for (const { atMs } of faults.filter(({ kind }) => kind === 'all-send')) {
    for (const { name, joinsAtMs, leavesAtMs } of members) {
      if (joinsAtMs < atMs && atMs < leavesAtMs)
        messages.push({ atMs, from: name, bytes: sizeOf(random), to: undefined, ...mix.next() })
    }
  }
  while (messages.length < count) {
    const atMs = burstAtMs()
    const present = members.filter(member => member.joinsAtMs < atMs && atMs + SPREAD_MS_MAX < member.leavesAtMs)
    if (present.length === 0) continue
    // The receiver of a told message must be in the view, and stay until it has the message.
    const settled = present.filter(
      member => member.joinsAtMs + SETTLED_MS < atMs && atMs + SETTLED_MS < member.leavesAtMs,
    )
    const burst = random.chance(0.5) ? 1 : random.chance(0.8) ? 2 + random.below(8) : 10 + random.below(30)
    const alone = random.chance(0.5) ? random.pick(present) : undefined
    const spreadMs = random.chance(0.5) ? 0 : random.between(0, SPREAD_MS_MAX)
    for (let i = 0; i < burst && messages.length < count; i++) {
      const from = (alone ?? random.pick(present)).name
      const others = settled.filter(member => member.name !== from)
      const to = random.chance(0.1) && others.length > 0 ? random.pick(others).name : undefined
      messages.push({ atMs: atMs + random.between(0, spreadMs), from, bytes: sizeOf(random), to, ...mix.next() })
    }
  }
  return messages
}

/**
 * Up to three members send large messages at the same instant, in the first half of a fault. Some send to one member.
 */
function floodOf(
  fault: Fault,
  members: readonly ScheduledMember[],
  mix: OrderMix,
  random: SeededRandom,
): ScheduledMessage[] {
  const atMs = random.between(fault.atMs, (fault.atMs + fault.untilMs) / 2)
  const present = members.filter(member => member.joinsAtMs < atMs && atMs + SPREAD_MS_MAX < member.leavesAtMs)
  // The receiver of told messages must be in the view, and stay until it has them.
  const settled = present.filter(member => member.joinsAtMs + SETTLED_MS < atMs && member.leavesAtMs === Infinity)
  const messages: ScheduledMessage[] = []
  for (let senders = Math.min(present.length, 1 + random.below(3)); senders > 0; senders--) {
    const from = random.pick(present).name
    const others = settled.filter(member => member.name !== from)
    const to = random.chance(0.2) && others.length > 0 ? random.pick(others).name : undefined
    for (let left = random.between(FLOOD_BYTES_MAX / 3, FLOOD_BYTES_MAX); left > 0; left -= messages.at(-1)!.bytes)
      messages.push({ atMs, from, bytes: Math.floor(random.between(1_000, 40_000)), to, ...mix.next() })
  }
  return messages
}

/** Mostly small messages, some of several packets, a few of many packets. */
function sizeOf(random: SeededRandom): number {
  const draw = random.fraction()
  if (draw < 0.7) return Math.floor(random.between(8, 200))
  if (draw < 0.9) return Math.floor(random.between(200, 2_000))
  if (draw < 0.98) return Math.floor(random.between(2_000, 20_000))
  return Math.floor(random.between(20_000, 100_000))
}
