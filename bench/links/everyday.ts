import { QUIET_CROWDS } from './crowds.js'
import type { LinkChanges } from './scenario.js'

type Table = Readonly<Record<string, LinkChanges>>

/** A feed uses about 1 % of these links, so nothing but the fault can delay it. */
const LAN: LinkChanges = { mbit: 1_000, queueKiB: 1_024, warmUpMs: 500, measureMs: 2_000 }

const WORKLOADS: Table = {
  feed: { ...LAN, messageBytes: 4_000, intervalMs: 4 },
  frames: { ...LAN, messageBytes: 10_000, intervalMs: 1_000 / 60 },
  bursts: { ...LAN, messageBytes: 4_000, batchMessages: 50, intervalMs: 550, measureMs: 2_500 },
  requests: { ...LAN, messageBytes: 4_000, intervalMs: 8, replyBytes: 200 },
}

const FAULTS: Table = {
  pause: { pauseMs: 200 },
  death: { hasDeath: true },
  doze: { dozeMs: 307 },
  far: { farMs: 100 },
  jitter: { jitterMs: 5 },
  loss: { loss: 0.05, burstPackets: 10 },
  // The rate is ample, but no message fits into the bucket.
  policer: { policerMbit: 20, policerKiB: 3 },
}

const GROUPS: Table = {
  peers: { hasPeers: true },
  pair: { members: 2 },
  followers: { members: 6, votersMax: 3, joinsLast: true },
}

const FULL_RATE: LinkChanges = { messageBytes: 8_000 }
const JITTER: LinkChanges = { ...FULL_RATE, roundTripMs: 5, jitterMs: 5, warmUpMs: 1_000 }
const BURST_LOSS: LinkChanges = {
  ...FULL_RATE,
  ...FAULTS.loss,
  mbit: 50,
  roundTripMs: 4,
  queueKiB: 256,
  warmUpMs: 2_000,
  measureMs: 3_000,
}
const POLICER: LinkChanges = { ...FULL_RATE, policerMbit: 10, policerKiB: 16, warmUpMs: 1_000, measureMs: 2_000 }
const FAR: LinkChanges = { ...FULL_RATE, members: 3, farMs: 10, warmUpMs: 1_000 }
const LATER: LinkChanges = { ...FAR, warmUpMs: 12_000 }

const LIGHT_AND_FAR: LinkChanges = { ...LAN, farMs: 40, intervalMs: 100, warmUpMs: 1_000 }

/** Each row of one table with each row of the other, named like `feed-pause`. */
const crossed = (first: Table, second: Table): Table =>
  Object.fromEntries(
    Object.entries(first).flatMap(([a, some]) =>
      Object.entries(second).map(([b, others]) => [`${a}-${b}`, { ...some, ...others }]),
    ),
  )

const { feed, frames } = WORKLOADS
const { pause, death, doze } = FAULTS

/** Senders that leave the links idle, and members and networks that are less than perfect. */
export const EVERYDAY_CHANGES: Table = {
  ...WORKLOADS,
  ...QUIET_CROWDS,
  ...crossed(WORKLOADS, FAULTS),
  'feed-pause400': { ...feed, pauseMs: 400 },
  'offers-far': { ...LIGHT_AND_FAR, messageBytes: 500, batchMessages: 40, isOffered: true },
  'replies-far': { ...LIGHT_AND_FAR, messageBytes: 200, replyBytes: 50_000 },
  // The feed has 16 Mbit/s, and the port 10.
  'feed-slow': { ...feed, intervalMs: 2, slowdown: 100, queueKiB: 128, warmUpMs: 1_000, measureMs: 3_000 },
  ...crossed({ ...crossed({ feed }, { pause }), ...crossed({ frames }, { doze }) }, GROUPS),
  // The survivor of a pair has no majority.
  ...crossed(crossed({ feed }, { death }), { peers: GROUPS.peers, followers: GROUPS.followers }),
  jitter2: { ...JITTER, jitterMs: 2 },
  jitter5: JITTER,
  'loss5-bursts': BURST_LOSS,
  policer: POLICER,
  ...crossed({ jitter5: JITTER, 'loss5-bursts': BURST_LOSS, policer: POLICER }, GROUPS),
  far: FAR,
  'far-joins': { ...LATER, becomesFar: 'joining' },
  'far-rerouted': { ...LATER, becomesFar: 'rerouted' },
  'two-groups': { ...FULL_RATE, members: 3, hasRival: true, warmUpMs: 2_000, measureMs: 2_000 },
}
