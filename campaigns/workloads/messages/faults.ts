import type { SeededRandom } from '../../../src/sim/random.js'
import { AMBUSH_STEPS, type AmbushStep, ORDER_STEPS, type OrderStep } from '../../cluster/ambush.js'
import { type Congestion, congestionOf, LINK_FAULT_KINDS } from '../../congestion.js'

export const FAULT_KINDS = [
  'loss',
  'duplicate',
  'reorder',
  'delay',
  'corrupt',
  'cut',
  'multicast-cut',
  'partition',
  'reject',
  'small-packets',
  'outsider',
  'pause',
  'suspend',
  'move',
  'crash',
  'rolling-restart',
  'ambush',
  'order-ambush',
] as const

/** Drawn only for groups with `votersMax`. */
export const LARGE_GROUP_FAULT_KINDS = ['head-crash', 'head-cut', 'rack', 'all-send', 'shrink'] as const

export type FaultKind = (typeof FAULT_KINDS | typeof LARGE_GROUP_FAULT_KINDS | typeof LINK_FAULT_KINDS)[number]

interface During {
  readonly atMs: number
  readonly untilMs: number
}

export type Fault = During &
  (
    | {
        readonly kind: 'loss' | 'duplicate' | 'reorder' | 'corrupt'
        readonly probability: number
        /** The receiver whose packets are affected, or undefined for all. */
        readonly to: string | undefined
      }
    | { readonly kind: 'delay'; readonly delayMs: readonly [number, number]; readonly to: string | undefined }
    | { readonly kind: 'cut' | 'multicast-cut'; readonly from: string; readonly to: string }
    /** With 'reject', a firewall between the sides answers as if the processes had ended. */
    | { readonly kind: 'partition' | 'reject'; readonly sides: readonly (readonly string[])[] }
    /** The path loses full-size packets and passes smaller ones. */
    | { readonly kind: 'small-packets'; readonly from: string | undefined; readonly to: string | undefined }
    | Congestion
    /** A process that is not a member replays and forges packets. */
    | { readonly kind: 'outsider' }
    /** With 'suspend', the member's clock stops too. */
    | { readonly kind: 'pause'; readonly member: string }
    | { readonly kind: 'suspend'; readonly member: string }
    /** The member has another endpoint from `atMs` on. */
    | { readonly kind: 'move'; readonly member: string }
    /** The process is killed. A new one with the same name starts at `untilMs`. */
    | {
        readonly kind: 'crash'
        readonly member: string
        /** The host is down too, and does not refuse datagrams. */
        readonly isSilent: boolean
        /** How long after its start the new process is killed too, if it is. */
        readonly againMs: number | undefined
      }
    /** These members are restarted one after another, each as soon as the previous one has joined. */
    | {
        readonly kind: 'rolling-restart'
        readonly members: readonly string[]
        /** How long each process is away. */
        readonly awayMs: number
      }
    /** Kills the first member that sends this message of a view change. Some receivers miss the message. */
    | { readonly kind: 'ambush'; readonly step: AmbushStep }
    /**
     * Kills a member at one step of ordering a message:
     * - `total`: the sequencer, after another member has sent a message in total order and before it is ordered.
     * - `order`: the sequencer, after it has sent order runs that some receivers miss.
     * - `ordered`: the sequencer, after all have received its order runs and before it has delivered by them.
     * - `causal`, `safe`: the sender of such a packet, which some receivers miss.
     */
    | { readonly kind: 'order-ambush'; readonly step: OrderStep }
    /**
     * `head-crash`: kills the head of a section. `head-cut`: cuts the link from a member to its head. `rack`: the hosts
     * of consecutive ranks fail together. `place`, from 0 to 1, selects a rank of the view at that time.
     */
    | { readonly kind: 'head-crash' | 'head-cut' | 'rack'; readonly place: number; readonly isSilent: boolean }
    /** Every member sends a message at the same instant. */
    | { readonly kind: 'all-send' }
    /** Members leave gracefully until no follower is left, and return at `untilMs`. */
    | { readonly kind: 'shrink'; readonly members: readonly string[]; readonly spreadMs: number }
  )

/** Faults that block all packets, or all multicast, between some members. */
const HARD: ReadonlySet<FaultKind> = new Set([
  ...[
    'cut',
    'multicast-cut',
    'partition',
    'reject',
    'small-packets',
    'pause',
    'suspend',
    'crash',
    'ambush',
    'order-ambush',
  ],
  ...['head-crash', 'head-cut', 'rack'],
] as FaultKind[])
/**
 * Short faults end before a member is suspected. Long ones last until the member is excluded and the others continue.
 */
const SHORT_MS_MAX = 600
const LONG_MS_MAX = 12_000
const LONG = 0.6
export const FAULTS_FROM_MS = 2_500
const EARLY = 0.2
const FOUNDED_MS = 400
const STORM = 0.4
/** The period in which the faults of a storm begin. */
const STORM_MS = 1_500

/** Share of the faults of large groups among those of a group with `votersMax`. */
const LARGE = 0.4

/** @param wanted  the kinds of the faults, or their number if the kinds are to be drawn */
export function faultsOf(
  wanted: number | readonly FaultKind[],
  names: readonly string[],
  durationMs: number,
  random: SeededRandom,
  votersMax?: number,
): Fault[] {
  const draw = (): FaultKind =>
    votersMax !== undefined && random.chance(LARGE) ? random.pick(LARGE_GROUP_FAULT_KINDS) : random.pick(FAULT_KINDS)
  const drawn = typeof wanted === 'number' ? Array.from({ length: wanted }, draw) : wanted
  const lastMs = durationMs * 0.8
  return drawn.map(kind => {
    // Some faults begin while the group is founded.
    const atMs = random.chance(EARLY)
      ? random.between(0, FOUNDED_MS)
      : random.between(FAULTS_FROM_MS, lastMs - SHORT_MS_MAX)
    const hardMsMax = random.chance(LONG) ? LONG_MS_MAX : SHORT_MS_MAX
    const lengthMs = HARD.has(kind) ? random.between(50, hardMsMax) : random.between(500, 10_000)
    return faultOf(kind, { atMs, untilMs: Math.min(atMs + lengthMs, lastMs) }, names, random, votersMax)
  })
}

/**
 * In some seeds all faults begin at nearly the same time. Agreement breaks most often when a second fault occurs while
 * the members still handle the first.
 */
export function inStorms(faults: readonly Fault[], durationMs: number, random: SeededRandom): Fault[] {
  if (!random.chance(STORM)) return [...faults]
  const centreMs = random.between(FAULTS_FROM_MS, durationMs * 0.6)
  return faults.map(fault => {
    const atMs = centreMs + random.between(0, STORM_MS)
    const untilMs = Math.min(atMs + fault.untilMs - fault.atMs, durationMs * 0.8)
    return fault.kind === 'ambush' || fault.kind === 'order-ambush'
      ? { ...fault, atMs: centreMs, untilMs: durationMs * 0.8 }
      : { ...fault, atMs, untilMs }
  })
}

/** The first fault of a congested seed is one of these, so that it has a queue that can overflow. */
const QUEUEING = LINK_FAULT_KINDS.filter(kind => kind !== 'burst-loss')
/** How long before another fault congestion begins, if it accompanies one. */
const LEAD_MS_MAX = 500

/** The further faults of a congested seed. Half of them begin just before one of the others. */
export function linkFaultsOf(
  others: readonly Fault[],
  names: readonly string[],
  durationMs: number,
  random: SeededRandom,
): Fault[] {
  const kinds = Array.from({ length: 1 + random.below(3) }, (_, i) =>
    random.pick(i === 0 ? QUEUEING : LINK_FAULT_KINDS),
  )
  return faultsOf(kinds, names, durationMs, random).map(fault => {
    if (others.length === 0 || random.chance(0.5)) return fault
    const atMs = Math.max(0, random.pick(others).atMs - random.between(0, LEAD_MS_MAX))
    return { ...fault, atMs, untilMs: Math.min(atMs + fault.untilMs - fault.atMs, durationMs * 0.8) }
  })
}

function faultOf(
  kind: FaultKind,
  during: During,
  names: readonly string[],
  random: SeededRandom,
  votersMax = 1,
): Fault {
  const from = random.pick(names)
  const other = random.pick(names.filter(name => name !== from))
  const to = random.chance(0.5) ? other : undefined
  switch (kind) {
    case 'loss':
      return { kind, ...during, probability: random.between(0.02, 0.3), to }
    case 'duplicate':
    case 'reorder':
      return { kind, ...during, probability: random.between(0.02, 0.5), to }
    case 'corrupt':
      return { kind, ...during, probability: random.between(0.005, 0.1), to }
    case 'delay': {
      const min = random.between(0, 20)
      return { kind, ...during, delayMs: [min, min + random.between(0, 100)], to }
    }
    case 'cut':
    case 'multicast-cut':
      return { kind, ...during, from, to: other }
    case 'partition':
    case 'reject': {
      const side = names.filter(name => name !== other && (name === from || random.chance(0.5)))
      return { kind, ...during, sides: [side, names.filter(name => !side.includes(name))] }
    }
    case 'small-packets':
      return { kind, ...during, ...(random.chance(0.5) ? { from, to: undefined } : { from: undefined, to: from }) }
    case 'slow-port':
    case 'small-queues':
    case 'burst-loss':
    case 'slow-multicast':
    case 'tcp-flow':
      return { ...during, ...congestionOf(kind, names, random) }
    case 'outsider':
      return { kind, ...during }
    case 'pause':
    case 'suspend':
    case 'move':
      return { kind, ...during, member: from }
    case 'crash':
      return {
        kind,
        ...during,
        member: from,
        isSilent: random.chance(0.3),
        againMs: random.chance(0.4) ? random.between(0, 150) : undefined,
      }
    case 'rolling-restart': {
      // Restart everybody twice, so that none of the original voters is left. The second pass is in the same or the
      // reverse order.
      const again = random.chance(0.5) ? names : names.toReversed()
      return { kind, ...during, members: [...names, ...again], awayMs: random.chance(0.5) ? 0 : random.between(0, 300) }
    }
    case 'ambush':
      // A crash is hardest to handle when some members have accepted and no member knows that they are a quorum.
      return { kind, ...during, step: random.chance(0.5) ? 'accept' : random.pick(AMBUSH_STEPS) }
    case 'order-ambush':
      return { kind, ...during, step: random.pick(ORDER_STEPS) }
    case 'head-crash':
    case 'head-cut':
    case 'rack':
      return { kind, ...during, place: random.fraction(), isSilent: kind === 'rack' || random.chance(0.5) }
    case 'all-send':
      return { kind, ...during }
    case 'shrink': {
      const staying = new Set(Array.from({ length: votersMax }, () => random.pick(names)))
      const spreadMs = random.chance(0.5) ? 0 : random.between(0, 500)
      return { kind, ...during, members: names.filter(name => !staying.has(name)), spreadMs }
    }
  }
}
