import { BUSY_CROWDS } from './crowds.js'
import { EVERYDAY_CHANGES } from './everyday.js'
import type { LinkChanges, LinkScenario } from './scenario.js'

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
  three: { members: 3, senders: 3, messageBytes: 8_000 },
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
export const LINK_SCENARIOS: readonly LinkScenario[] = [
  ...STEADY_SCENARIOS,
  ...EVERYDAY_SCENARIOS,
  ...withBuffers(BUSY_CROWDS),
]

/** The fields in which a scenario differs from one sender among four members at 100 Mbit/s, and its buffer. */
export const linkChanges = ({ name: _, ...fields }: LinkScenario): Partial<LinkScenario> =>
  Object.fromEntries(Object.entries(fields).filter(([field, value]) => value !== BASE[field as keyof typeof BASE]))
