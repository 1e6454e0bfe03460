import type { LinkChanges } from './scenario.js'

const BULK: LinkChanges = { messageBytes: 8_000, roundTripMs: 0.25 }
const ELEVEN: LinkChanges = { ...BULK, members: 11, mbit: 20, loss: 0.05, warmUpMs: 1_000, measureMs: 3_000 }
/** Roughly what a new process takes, before V8 has optimized its code. */
const COLD = { turnMs: 0.2, kilobyteMs: 0.03 }
const PAUSES: LinkChanges = { stallMsMax: 30, stallShare: 1 / 3, processors: { ...COLD, cores: 11 } }
const THIRTY: LinkChanges = { ...BULK, members: 30 }
const HUNDRED: LinkChanges = { ...BULK, members: 100, votersMax: 7 }
const LONE: LinkChanges = { members: 20, messageBytes: 100, intervalMs: 1_000, warmUpMs: 1_500, measureMs: 4_000 }
const SAFE: LinkChanges = { ...LONE, order: 'total', isSafe: true }

/** Large groups at full rate. */
export const BUSY_CROWDS: Readonly<Record<string, LinkChanges>> = {
  'eleven-loss5': ELEVEN,
  'eleven-loss5-pauses': { ...ELEVEN, ...PAUSES },
  'eleven-loss5-cores': { ...ELEVEN, processors: { ...COLD, cores: 2 } },
  thirty: THIRTY,
  'thirty-loss1': { ...THIRTY, loss: 0.01 },
  'thirty-loss5': { ...THIRTY, loss: 0.05 },
  'hundred-loss1': { ...HUNDRED, loss: 0.01 },
}

/** Large groups with few or small messages, whose traffic is mostly control packets. */
export const QUIET_CROWDS: Readonly<Record<string, LinkChanges>> = {
  'thirty-idle': { ...LONE, members: 30, senders: 0 },
  'twenty-lone': { ...LONE, votersMax: 7 },
  'twenty-safe': SAFE,
  'twenty-safe-1000': { ...SAFE, intervalMs: 1, warmUpMs: 100, measureMs: 300 },
}
