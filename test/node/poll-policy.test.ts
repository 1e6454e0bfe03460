import { expect, test } from 'vitest'
import { PollPolicy } from '../../src/node/sockets/poll-policy.js'

const PACKET = 1_400
const BUFFER = 16 << 20

/** What a read at that time finds: full packets, and whether a short one follows them. */
type Traffic = (nowMs: number, sinceMs: number, isPolling: boolean) => [full: number, endsShort?: boolean]

/** Reads every 0.1 ms while the socket is watched, and every millisecond otherwise. Returns the share of the polling. */
function run(policy: PollPolicy, fromMs: number, toMs: number, traffic: Traffic): number {
  let polledMs = 0
  for (let tick = 10 * fromMs; tick < 10 * toMs;) {
    const { isPolling } = policy
    const ticks = isPolling ? 10 : 1
    tick += ticks
    const [full, endsShort] = traffic(tick / 10, ticks / 10, isPolling)
    if (full > 0 || isPolling) policy.read(full * PACKET, full, full > 0 && !endsShort, tick / 10)
    if (isPolling) polledMs++
  }
  return polledMs / (toMs - fromMs)
}

const stream =
  (packetsPerMs: number): Traffic =>
  (nowMs, sinceMs) => [Math.floor(packetsPerMs * nowMs + 1e-6) - Math.floor(packetsPerMs * (nowMs - sinceMs) + 1e-6)]

test.each([1.75, 4, 9, 89])('a stream of %i packets a millisecond is polled, from its tenth millisecond on', rate => {
  const policy = new PollPolicy(BUFFER)
  expect(run(policy, 0, 9, stream(rate))).toBe(0)
  expect(run(policy, 9, 5_000, stream(rate))).toBeGreaterThan(0.98)
})

test('polling ends within a few milliseconds after the stream', () => {
  const policy = new PollPolicy(BUFFER)
  run(policy, 0, 100, stream(9))
  expect(policy.isPolling).toBe(true)
  expect(100 * run(policy, 100, 200, () => [0])).toBeLessThanOrEqual(5)
})

test('a slow stream, and frames with pauses between them, are never polled', () => {
  expect(run(new PollPolicy(BUFFER), 0, 2_000, stream(1))).toBe(0)
  expect(run(new PollPolicy(BUFFER), 0, 2_000, nowMs => [nowMs % 16 < 4 ? 9 : 0])).toBe(0)
})

test('a stream is not polled if a late poll could overflow the buffer', () => {
  const buffer = 2 * 212_992
  expect(run(new PollPolicy(buffer), 0, 2_000, stream(9))).toBeGreaterThan(0.95)
  expect(run(new PollPolicy(buffer), 0, 2_000, stream(89))).toBe(0)
  const policy = new PollPolicy(buffer)
  run(policy, 0, 100, stream(9))
  expect(100 * run(policy, 100, 200, stream(89))).toBeCloseTo(1)
})

test('polls that find whole messages, or that slow the sender down, are hardly tried again', () => {
  const messages: Traffic = (nowMs, sinceMs, isPolling) => [stream(20)(nowMs, sinceMs, isPolling)[0], isPolling]
  const window: Traffic = (nowMs, sinceMs, isPolling) => (isPolling ? [11] : stream(60)(nowMs, sinceMs, false))
  for (const traffic of [messages, window]) {
    const policy = new PollPolicy(BUFFER)
    run(policy, 0, 2_000, traffic)
    expect(run(policy, 2_000, 10_000, traffic)).toBeLessThan(0.015)
    run(policy, 10_000, 11_100, stream(9))
    expect(run(policy, 11_100, 12_000, stream(9))).toBeGreaterThan(0.98)
  }
})

test('the socket is watched for ten milliseconds after a call', () => {
  const policy = new PollPolicy(BUFFER)
  run(policy, 0, 100, stream(9))
  policy.watch(100)
  expect(run(policy, 100, 109.9, stream(9))).toBe(0)
  expect(run(policy, 110, 200, stream(9))).toBeGreaterThan(0.95)
})
