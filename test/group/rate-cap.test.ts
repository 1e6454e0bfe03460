import type { Group, JoinOptions } from 'tutti'
import type { Simulation, SimulationOptions } from 'tutti/sim'
import { expect, test, vi } from 'vitest'
import { Engine } from '../../src/protocol/engine/engine.js'
import { checkOptions } from '../../src/runtime/options.js'
import { isSame } from '../../src/wire/endpoints.js'
import { otherSimulationsEnd } from '../setup/other-simulations.js'
import { Feed, lanOf } from '../setup/traffic.js'

/** The option `bytesPerSecondMax`. */

const CAP = 500_000
const SECRET = 'a secret that is long enough for a test'

const capped = (names: string, network: SimulationOptions = {}, ofAll: JoinOptions = {}, bytesPerSecondMax = CAP) =>
  lanOf(names, network, { bytesPerSecondMax }, ofAll)

/** The bytes that a member sends in each of so many seconds. */
async function ratesOf(sim: Simulation, group: Group, seconds: number): Promise<number[]> {
  const rates: number[] = []
  for (let second = 0; second < seconds; second++) {
    const before = group.stats().bytesOut
    await sim.run(1_000)
    rates.push(group.stats().bytesOut - before)
  }
  return rates
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value) / values.length

/** A second may borrow a few packets and 20 ms from its neighbours. */
function expectAtCap(rates: readonly number[], cap = CAP, shareMin = 0.97): void {
  expect(Math.max(...rates)).toBeLessThanOrEqual(1.02 * cap + 5_000)
  expect(mean(rates)).toBeLessThanOrEqual(1.01 * cap + 5_000 / rates.length)
  expect(mean(rates)).toBeGreaterThanOrEqual(shareMin * cap)
}

test.each([Number.NaN, 0, -1, 9_999, Number.NEGATIVE_INFINITY, '9999', '9kB', null, 5_000_000n])(
  '%s is no cap',
  value => {
    expect(() => checkOptions('orders', { bytesPerSecondMax: value as number })).toThrow(
      /^bytesPerSecondMax must be a number of at least 10000, or Infinity for no cap, not /,
    )
  },
)

test.each([
  [undefined, undefined],
  [Number.POSITIVE_INFINITY, undefined],
  [10_000, 10_000],
  [1e6 / 3, 1e6 / 3],
])('%s is accepted', (bytesPerSecondMax, checked) => {
  expect(checkOptions('orders', { bytesPerSecondMax }).bytesPerSecondMax).toBe(checked)
})

test.each([
  [10_000, 1_000],
  [CAP, 20],
  [CAP, 1_000],
  [3_000_000, 10_000],
])('a cap of %i bytes is reached and kept, with messages of %i', { tags: 'slow' }, async (cap, messageBytes) => {
  const { sim, groups } = await capped('abc', {}, {}, cap)
  const feed = new Feed(groups[0], messageBytes)
  expectAtCap(await ratesOf(sim, groups[0], 3), cap)
  expect(feed.bytes).toBeGreaterThan(0.75 * 3 * cap)
  expect(groups[0].stats().limitedBy).toBe('cap')
})

test('direct messages keep the cap', { tags: 'slow' }, async () => {
  const { sim, groups } = await capped('abc')
  new Feed(groups[0], 1_000, 'b')
  expectAtCap(await ratesOf(sim, groups[0], 3))
  expect(groups[0].stats().limitedBy).toBe('cap')
})

test.each([20_000, CAP])('the streams of a member share a cap of %i evenly', { tags: 'slow' }, async cap => {
  const { sim, groups } = await capped('abc', {}, {}, cap)
  const feeds = [undefined, 'b', 'c'].map(to => new Feed(groups[0], 1_000, to))
  expectAtCap(await ratesOf(sim, groups[0], 4), cap)
  for (const { bytes } of feeds) expect(bytes / (4 * cap)).toBeGreaterThan(0.27)
})

test('a direct message waits only for its turn behind a bulk stream', { tags: 'slow' }, async () => {
  const { sim, groups } = await capped('ab')
  const [a, b] = groups
  new Feed(a)
  const delaysMs: number[] = []
  b.on('told', message => delaysMs.push(sim.nowMs - Number(message.text())))
  for (let i = 0; i < 30; i++) {
    await sim.run(37)
    a.tell(b.self, String(sim.nowMs))
  }
  await sim.run(20)
  expect(delaysMs).toHaveLength(30)
  expect(Math.max(...delaysMs)).toBeLessThan(10)
})

test('new streams bring no credit', { tags: 'slow' }, async () => {
  const { sim, groups } = await capped('abcdefgh', {}, {}, 10_000)
  const [a, ...others] = groups
  for (const { self } of others) for (let i = 0; i < 8; i++) a.tell(self, new Uint8Array(1_000))
  expectAtCap(await ratesOf(sim, a, 5), 10_000, 0.9)
})

test.each([undefined, 'b'])(
  'a message larger than the window leaves at the cap (to: %s)',
  { tags: 'slow' },
  async to => {
    const { sim, groups } = await capped('ab', {}, { limits: { windowBytesMax: 65_536 } })
    const [a, b] = groups
    const lengths: number[] = []
    b.on(to ? 'told' : 'message', ({ data }) => lengths.push(data.length))
    const message = new Uint8Array(3 * CAP)
    const sent = to ? a.tell(b.self, message) : a.send(message)
    a.on('waiting', () => {})
    expectAtCap(await ratesOf(sim, a, 3))
    await sim.until(sent, 200)
    await sim.run(10)
    expect(lengths).toEqual([3 * CAP])
    expect(a.stats().blocks).toBe(0)
  },
)

test.each([0.01, 0.1, 0.3])('repairs count, and are not starved, with a loss of %f', { tags: 'slow' }, async loss => {
  const { sim, groups } = await capped('abc')
  const [a, , c] = groups
  let deliveredBytes = 0
  c.on('message', ({ data }) => {
    deliveredBytes += data.length
  })
  sim.impair({ loss }, { from: 'a' })
  const feed = new Feed(a, 50_000)
  // Above 20 %, a sender may slow down for a few seconds to find out whether the loss is that of a policer.
  expectAtCap(await ratesOf(sim, a, 4), CAP, loss > 0.2 ? 0.5 : 0.85)
  expect(a.stats().repairsSent).toBeGreaterThan(0)
  expect(feed.bytes - deliveredBytes).toBeLessThanOrEqual(100_000)
})

/** Compares the counter of the first member with what reaches the others from it, which includes its heartbeats. */
async function expectOnWire(sim: Simulation, [sender, ...others]: readonly Group[]): Promise<void> {
  let arrivedBytes = 0
  for (const { self } of others) {
    sim.onArrival(self.name, ({ from, length }) => {
      if (isSame(from, sender.self.endpoint)) arrivedBytes += length
    })
  }
  const rates = await ratesOf(sim, sender, 3)
  expectAtCap(rates)
  expect(arrivedBytes / 3 / mean(rates)).toBeGreaterThan(0.999)
  expect(arrivedBytes / 3 / mean(rates)).toBeLessThan(1.06)
}

test('with peers, each copy counts', { tags: 'slow' }, async () => {
  const { sim, groups } = await capped('abcd', { multicast: false }, { peers: [] })
  const feed = new Feed(groups[0])
  await expectOnWire(sim, groups)
  expect(feed.bytes / CAP).toBeCloseTo(0.97, 1)
})

test('with peers, repairs stay within the cap too', { tags: 'slow' }, async () => {
  const { sim, groups } = await capped('abcd', { multicast: false }, { peers: [] })
  sim.impair({ loss: 0.05 }, { from: 'a' })
  new Feed(groups[0])
  expectAtCap(await ratesOf(sim, groups[0], 3), CAP, 0.85)
  expect(groups[0].stats().repairsSent).toBeGreaterThan(50)
})

test('the seal counts', { tags: 'slow' }, async () => {
  const { sim, groups } = await capped('ab', {}, { secret: SECRET, packetBytes: 560 })
  new Feed(groups[0])
  await expectOnWire(sim, groups)
})

test.each([10_000, CAP])(
  'frequent view changes neither wait for a cap of %i nor lift it',
  { tags: 'slow' },
  async cap => {
    const { sim, groups } = await capped('abc', {}, {}, cap)
    const [a] = groups
    const feed = new Feed(a)
    const [sinceMs, before] = [sim.nowMs, a.stats()]
    let leaveMsMax = 0
    for (let i = 0; i < 30; i++) {
      const guest = await sim.join('orders', { name: `guest${i}`, receive: false })
      const leftAtMs = sim.nowMs
      await sim.until(guest.leave())
      leaveMsMax = Math.max(leaveMsMax, sim.nowMs - leftAtMs)
      await sim.run(50)
    }
    const { views, bytesOut, exclusions } = a.stats()
    const allowedBytes = (cap * (sim.nowMs - sinceMs)) / 1_000
    expect(views - before.views).toBeGreaterThanOrEqual(60)
    expect(exclusions).toBe(0)
    expect(leaveMsMax).toBeLessThan(100)
    expect(bytesOut - before.bytesOut).toBeLessThan(1.01 * allowedBytes + 3_000)
    expect(bytesOut - before.bytesOut).toBeGreaterThan(0.9 * allowedBytes)
    await sim.until(feed.stop())
    await sim.run(100)
    expect(groups[1].stats().messagesIn).toBe(feed.bytes / 1_000)
  },
)

test('a view change does not wait for the cap of the only member that holds the last packets', {
  tags: 'slow',
}, async () => {
  const { sim, groups } = await capped('abc', {}, {}, 10_000)
  const [a, b, c] = groups
  const lengths: number[] = []
  b.on('message', ({ data }) => lengths.push(data.length))
  sim.cut('c', 'b')
  c.send(new Uint8Array(50_000))
  await sim.run(2)
  sim.crash('c')
  await sim.runUntil(() => b.view.members.length === 2, 1_500)
  expect(lengths).toEqual([50_000])
  expect(a.stats().repairsForOthers).toBeGreaterThan(30)
})

test('a member at the lowest cap keeps its place, and runs no more often than its packets require', {
  tags: 'slow',
}, async () => {
  const { sim, groups } = await capped('abc', {}, {}, 10_000)
  const [a] = groups
  await otherSimulationsEnd()
  const endTurn = vi.spyOn(Engine.prototype, 'endTurn')
  const turnsIn = async (ms: number): Promise<number> => {
    endTurn.mockClear()
    await sim.run(ms)
    return endTurn.mock.calls.length
  }
  const idleTurns = await turnsIn(5_000)
  const { id } = a.view
  sim.impair({ loss: 0.05 }, { from: 'a' })
  for (const to of [undefined, 'b', 'c']) new Feed(a, 1_000, to)
  const busyTurns = await turnsIn(5_000)
  endTurn.mockRestore()
  expect(idleTurns).toBeGreaterThan(0)
  // About 36 packets, each with a few turns at its sender and receivers.
  expect(busyTurns - idleTurns).toBeLessThan(36 * 20)
  expect(groups.map(({ view, hasQuorum }) => [view.id, hasQuorum])).toEqual(Array(3).fill([id, true]))
})
