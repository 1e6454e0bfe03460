import { type Order, TuttiError } from 'tutti'
import type { Processors } from '../../src/sim/cores.js'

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
  /** As in `SimulationOptions`. */
  readonly processors?: Processors | undefined
  /** The receive buffer that a socket is granted. Linux doubles it. */
  readonly bufferKiB: number
  /** The network has no multicast. */
  readonly hasPeers: boolean
  /** `direct`: the senders use `tell` to the last member. */
  readonly mode: 'open' | 'sealed' | 'direct' | 'byzantine'
  readonly order: Order
  readonly isSafe?: boolean | undefined
  readonly votersMax: number | undefined
  readonly messageBytes: number
  /** The measurement begins this long after the senders have started, and takes `measureMs`. */
  readonly warmUpMs: number
  readonly measureMs: number
  /** Makes the traffic a feed: each sender sends `batchMessages` (default: 1) at this interval, and nothing else. */
  readonly intervalMs?: number | undefined
  readonly batchMessages?: number | undefined
  /** The feed uses `offer`, and skips the messages that are refused. They count as messages that have not arrived. */
  readonly isOffered?: boolean | undefined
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
  demand(!scenario.isOffered || intervalMs !== undefined, 'isOffered needs intervalMs')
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

export const startersOf = ({ members, joinsLast, becomesFar }: LinkScenario): number =>
  joinsLast || becomesFar === 'joining' ? members - 1 : members

/** Whether the last member has a fault or a limit that the others do not have. */
export function hasStraggler({ pauseMs, hasDeath, dozeMs, farMs, policerMbit, slowdown }: LinkScenario): boolean {
  return Boolean(pauseMs || hasDeath || dozeMs || farMs || policerMbit) || slowdown > 1
}

export const policerBytesOf = ({ policerKiB = 16 }: LinkScenario): number => 1_024 * policerKiB

export const bytesPerMsOf = (mbit: number): number => 125 * mbit

/** The highest possible rate at the slowest receiver. With `peers`, a sender's link carries a copy per receiver. */
export function bottleneckMbitOf(scenario: LinkScenario): number {
  const { mbit, slowdown, multicastSlowdown, hasPeers, members, policerMbit = Infinity } = scenario
  return Math.min(policerMbit, mbit / Math.max(slowdown, hasPeers ? members - 1 : multicastSlowdown))
}
