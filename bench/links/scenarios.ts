import { type Order, TuttiError } from 'tutti'
import { EVERYDAY_CHANGES } from './everyday.js'

/** A group on one switch. The first `senders` members send as fast as they may, or a feed. */
export interface LinkScenario {
  readonly name: string
  readonly members: number
  readonly senders: number
  /** Rate of every link. */
  readonly mbit: number
  /** The link of the last member is this many times slower. */
  readonly slowdown: number
  /** Size of the queue of each port of the switch. */
  readonly queueKiB: number
  /** Size of each host's own queue. */
  readonly sendQueueKiB: number
  /** The round-trip time, without the time for queueing and transmission. */
  readonly roundTripMs: number
  /** The share of packets that each receiver loses, from 0 to 1. */
  readonly loss: number
  /** Mean number of packets that are lost in a row. */
  readonly burstPackets: number
  /** Above 1, multicast has its own queue at each port, which is this many times slower. */
  readonly multicastSlowdown: number
  readonly multicastLoss: number
  /** A CUBIC flow competes for the port of the last member. */
  readonly hasTcp: boolean
  /** Each member's event loop stalls for up to this long, and for that share of the time. */
  readonly stallMsMax: number
  readonly stallShare: number
  /** The receive buffer that a socket is granted. Linux doubles it. */
  readonly bufferKiB: number
  /** The network has no multicast. */
  readonly hasPeers: boolean
  /** `direct`: the senders use `tell` to the last member. */
  readonly mode: 'open' | 'sealed' | 'direct' | 'byzantine'
  readonly order: Order
  readonly votersMax: number | undefined
  readonly messageBytes: number
  /** The measurement begins this long after the senders have started, and takes `measureMs`. */
  readonly warmUpMs: number
  readonly measureMs: number
  /** Makes the traffic a feed: each sender sends `batchMessages` (default: 1) at this interval, and nothing else. */
  readonly intervalMs?: number | undefined
  readonly batchMessages?: number | undefined
  /** Every other member answers each message of a feed with `tell`, and latency is that of the round trip. */
  readonly replyBytes?: number | undefined
  /** Each packet is delayed by up to this much more. Packets stay in order. */
  readonly jitterMs?: number | undefined
  /** The last member joins after the others have founded the group. With `votersMax`, it is then a follower. */
  readonly joinsLast?: boolean | undefined
  /** The last member's process stops for this long at the start of each second of the measurement. */
  readonly pauseMs?: number | undefined
  /** The last member's host is switched off when the measurement begins. */
  readonly hasDeath?: boolean | undefined
  /** The last member's access point holds its packets until the next beacon, which comes at this interval. */
  readonly dozeMs?: number | undefined
  /** The round trip to the last member is this much longer. */
  readonly farMs?: number | undefined
  /** `farMs` begins while the senders send: the member joins only then, or its route changes. */
  readonly becomesFar?: 'joining' | 'rerouted' | undefined
  /** A policer with this rate drops the excess at the last member's port. */
  readonly policerMbit?: number | undefined
  /** The size of its bucket. Default: 16. */
  readonly policerKiB?: number | undefined
  /** A second group like this one runs on the same hosts. Its senders are on the next hosts, and start later. */
  readonly hasRival?: boolean | undefined
}

export type LinkChanges = Partial<Omit<LinkScenario, 'name' | 'bufferKiB'>>

/** The interval of the pauses of `pauseMs`. */
export const PAUSE_INTERVAL_MS = 1_000
/** `becomesFar` happens, and a rival starts, this long after the senders have started. */
export const LATER_MS = 300

const BASE: Omit<LinkScenario, 'name' | 'bufferKiB'> = {
  members: 4,
  senders: 1,
  mbit: 100,
  slowdown: 1,
  queueKiB: 128,
  sendQueueKiB: 65_536,
  roundTripMs: 0.2,
  loss: 0,
  burstPackets: 1,
  multicastSlowdown: 1,
  multicastLoss: 0,
  hasTcp: false,
  stallMsMax: 0,
  stallShare: 0,
  hasPeers: false,
  mode: 'open',
  order: 'fifo',
  votersMax: undefined,
  messageBytes: 1_000,
  warmUpMs: 500,
  measureMs: 1_000,
}

/** The default receive buffer of older Linux kernels, and the one that the manual recommends. */
const BUFFERS_KIB = { '208K': 208, '8M': 8_192 }

// Durations follow the rate of the bottleneck, so that each run has some thousands of packets.
const LONG: LinkChanges = { warmUpMs: 1_000, measureMs: 5_000 }
const GIGABIT: LinkChanges = { mbit: 1_000, warmUpMs: 50, measureMs: 100 }
const FOUR: LinkChanges = { members: 6, senders: 4 }
const SLOW: LinkChanges = { slowdown: 10, ...LONG }
const TEN: LinkChanges = { ...GIGABIT, members: 10, queueKiB: 1_024, roundTripMs: 0.55 }
/** Deliveries wait up to 20 ms for a repair, so a short measurement would be off by a tenth. */
const TEN_WITH_LOSS: LinkChanges = { ...TEN, loss: 0.01, measureMs: 400 }
/** A Byzantine group delivers megabytes at a time, so a short measurement would be off by a tenth. */
const BYZANTINE: LinkChanges = { mode: 'byzantine', order: 'total', measureMs: 4_000 }
const WIFI: LinkChanges = { multicastSlowdown: 16, multicastLoss: 0.05, roundTripMs: 4, queueKiB: 256, ...LONG }

const withQueues = (name: string, changes: LinkChanges, deep: LinkChanges = {}): Record<string, LinkChanges> => ({
  [name]: changes,
  [`${name}-q32`]: { ...changes, queueKiB: 32 },
  [`${name}-q1024`]: { ...changes, queueKiB: 1_024, ...deep },
})

const CHANGES: Readonly<Record<string, LinkChanges>> = {
  ...withQueues('one', {}),
  'one-4000B': { messageBytes: 4_000 },
  'one-10M': { mbit: 10, ...LONG },
  'one-1G': GIGABIT,
  'one-send-queue': { sendQueueKiB: 128 },
  'one-stalls': { stallMsMax: 30, stallShare: 1 / 3 },
  ...withQueues('four', FOUR),
  'four-10M': { ...FOUR, mbit: 10, ...LONG },
  'four-1G': { ...FOUR, ...GIGABIT, queueKiB: 512 },
  'four-q32-stalls': { ...FOUR, queueKiB: 32, stallMsMax: 6, stallShare: 0.3 },
  ...withQueues('total', { ...FOUR, order: 'total' }),
  ...withQueues('slow', SLOW),
  ...withQueues('peers', { hasPeers: true, measureMs: 2_000 }),
  'peers-slow': { hasPeers: true, ...SLOW },
  rtt2: { roundTripMs: 2 },
  rtt20: { roundTripMs: 20 },
  'loss0.1': { loss: 0.001 },
  loss1: { loss: 0.01 },
  loss5: { loss: 0.05 },
  'loss1-bursts': { loss: 0.01, burstPackets: 10 },
  'loss1-stalls': { loss: 0.01, stallMsMax: 6, stallShare: 0.5, measureMs: 2_000 },
  'loss1-rtt20': { loss: 0.01, roundTripMs: 20 },
  // CUBIC needs seconds to fill a deep queue again.
  ...withQueues('tcp', { hasTcp: true }, { warmUpMs: 2_000, measureMs: 3_000 }),
  wifi: WIFI,
  'wifi-peers': { ...WIFI, hasPeers: true, measureMs: 2_000 },
  ten: TEN,
  'ten-loss1': TEN_WITH_LOSS,
  followers: { ...TEN, votersMax: 3 },
  'followers-loss1': { ...TEN_WITH_LOSS, votersMax: 3 },
  'followers-four': { members: 10, senders: 4, votersMax: 3 },
  'followers-slow': { members: 10, votersMax: 3, ...SLOW },
  sealed: { mode: 'sealed' },
  'sealed-four': { mode: 'sealed', ...FOUR },
  direct: { mode: 'direct' },
  'direct-four': { mode: 'direct', ...FOUR },
  'direct-slow': { mode: 'direct', ...SLOW },
  byzantine: BYZANTINE,
  'byzantine-three': { ...BYZANTINE, senders: 3 },
  'byzantine-four': { ...BYZANTINE, members: 7, senders: 4, measureMs: 2_000 },
  'byzantine-1MB': { ...BYZANTINE, messageBytes: 1_000_000 },
  'byzantine-10M': { ...BYZANTINE, mbit: 10, ...LONG },
  'byzantine-loss5': { ...BYZANTINE, loss: 0.05 },
  'byzantine-slow': { ...BYZANTINE, ...SLOW },
}

const withBuffers = (table: Readonly<Record<string, LinkChanges>>): LinkScenario[] =>
  Object.entries(table).flatMap(([name, changes]) =>
    Object.entries(BUFFERS_KIB).map(([buffer, bufferKiB]) => ({
      name: `${name}/${buffer}`,
      ...BASE,
      ...changes,
      bufferKiB,
    })),
  )

/** Senders at full rate, and members that always answer. */
export const STEADY_SCENARIOS: readonly LinkScenario[] = withBuffers(CHANGES)
export const EVERYDAY_SCENARIOS: readonly LinkScenario[] = withBuffers(EVERYDAY_CHANGES)

/** Every scenario with each receive buffer, named like `four-q32/208K`. */
export const LINK_SCENARIOS: readonly LinkScenario[] = [...STEADY_SCENARIOS, ...EVERYDAY_SCENARIOS]

export const isFeed = ({ intervalMs }: LinkScenario): boolean => intervalMs !== undefined

/** Throws if the fields of the everyday scenarios would make a run hang, or measure something else than they say. */
export function checkScenario(scenario: LinkScenario): void {
  const { name, intervalMs, batchMessages = 1, replyBytes, messageBytes, mode, becomesFar, farMs } = scenario
  const demand = (holds: boolean, rule: string): void => {
    if (!holds) throw new TuttiError('ERR_TUTTI_OPTION', `the scenario ${name} is invalid: ${rule}`)
  }
  for (const field of ['jitterMs', 'pauseMs', 'dozeMs', 'farMs', 'policerMbit'] as const) {
    const value = scenario[field] ?? 0
    demand(value >= 0 && value < Infinity, `${field} must be a finite number of at least 0`)
  }
  demand(becomesFar === undefined || Boolean(farMs), 'becomesFar needs farMs')
  demand(!(scenario.pauseMs && scenario.hasDeath), 'the last member cannot both pause and die')
  demand(!((becomesFar || scenario.hasRival) && scenario.warmUpMs < LATER_MS), `warmUpMs must be at least ${LATER_MS}`)
  if (intervalMs === undefined) return demand(replyBytes === undefined, 'replyBytes needs intervalMs')
  demand(intervalMs > 0 && intervalMs < Infinity, 'intervalMs must be a finite number above 0')
  demand(Number.isInteger(batchMessages) && batchMessages > 0, 'batchMessages must be a whole number above 0')
  demand(
    Math.min(messageBytes, replyBytes ?? Infinity) >= 4,
    'the messages and replies of a feed need at least 4 bytes',
  )
  demand(mode !== 'direct', 'a feed goes to all members, so its mode cannot be direct')
  demand(mode !== 'byzantine' || replyBytes === undefined, 'a Byzantine group has no `tell` for replies')
}

export const foundersOf = ({ members, joinsLast, becomesFar }: LinkScenario): number =>
  joinsLast || becomesFar === 'joining' ? members - 1 : members

/** Whether the last member has a fault or a limit that the others do not have. */
export function hasStraggler({ pauseMs, hasDeath, dozeMs, farMs, policerMbit, slowdown }: LinkScenario): boolean {
  return Boolean(pauseMs || hasDeath || dozeMs || farMs || policerMbit) || slowdown > 1
}

/** The fields in which a scenario differs from one sender among four members at 100 Mbit/s, and its buffer. */
export const linkChanges = ({ name: _, ...fields }: LinkScenario): Partial<LinkScenario> =>
  Object.fromEntries(Object.entries(fields).filter(([field, value]) => value !== BASE[field as keyof typeof BASE]))

export const policerBytesOf = ({ policerKiB = 16 }: LinkScenario): number => 1_024 * policerKiB

export const bytesPerMsOf = (mbit: number): number => 125 * mbit

/** The highest possible rate at the slowest receiver. With `peers`, a sender's link carries a copy per receiver. */
export function bottleneckMbitOf(scenario: LinkScenario): number {
  const { mbit, slowdown, multicastSlowdown, hasPeers, members, policerMbit = Infinity } = scenario
  return Math.min(policerMbit, mbit / Math.max(slowdown, hasPeers ? members - 1 : multicastSlowdown))
}
