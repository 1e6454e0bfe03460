import { describe, expect, test } from 'vitest'
import type { Round } from '../../../src/protocol/congestion/controller.js'
import { Path } from '../../../src/protocol/congestion/path.js'
import { PolicerLimit } from '../../../src/protocol/congestion/policer-limit.js'
import { SeededRandom } from '../../../src/sim/random.js'

const PACKET = 1_400

const BYTES_MAX = 2_097_152

/** A round of the only sender, which has used all of its window. */
function roundOf(sentBytes: number, delayMs: number, changes: Partial<Round> = {}): Round {
  const times = { delayMs, leastDelayMs: delayMs, awaitedMs: delayMs, durationMs: delayMs, stallMs: 0, jitterMs: 0 }
  const load = { sent: Math.ceil(sentBytes / PACKET), lost: 0, sentBytes, bytesPerMs: sentBytes / delayMs }
  return {
    ...times,
    ...load,
    isCpuBound: false,
    wasLimited: true,
    wasAppLimited: false,
    streams: 1,
    knowsAllStreams: true,
    ...changes,
  }
}

/** One stream on a link, as a fluid: what exceeds the path waits in the queue, and what exceeds that is lost. */
class Link {
  readonly path = new Path(Infinity, PACKET)
  bytesPerMs = 12_500
  baseMs = 0.5
  queueBytes = 1_048_576
  foreignBytes = 0
  loss = 0
  /** So many packets are lost together. */
  burstPackets = 1
  stallMs = 0
  jitterMs = 0
  isCpuBound = false
  wasLimited = true
  readonly #random = new SeededRandom(1)

  constructor(changes: Partial<Link> = {}) {
    Object.assign(this, changes)
    this.path.estimate.addSample(this.baseMs)
    this.path.endRound(roundOf(PACKET, this.baseMs), BYTES_MAX)
  }

  get windowBytes(): number {
    return this.path.controller.windowBytes
  }

  /** Means over so many rounds: the share of the link, the delay, and the share of the packets that the queue dropped. */
  run(rounds: number) {
    const sums = { share: 0, delayMs: 0, dropped: 0 }
    for (let i = 0; i < rounds; i++) {
      const { path, bytesPerMs, stallMs, jitterMs, isCpuBound, wasLimited, burstPackets } = this
      const bytes = Math.min(this.windowBytes, path.controller.bytesPerMsMax * this.baseMs)
      const all = bytes + this.foreignBytes
      const passed = Math.min(all, bytesPerMs * this.baseMs + this.queueBytes)
      const delayMs = Math.max(this.baseMs, passed / bytesPerMs)
      const rate = (bytes * passed) / all / delayMs
      // A round lasts until several packets have arrived.
      const trips = Math.max(1, (8 * PACKET) / bytes)
      const sent = Math.ceil((trips * bytes) / PACKET)
      let lost = Math.round(sent * (1 - passed / all))
      sums.dropped += lost / sent / rounds
      for (let left = sent - lost; left > 0; left--)
        if (this.#random.chance(this.loss / burstPackets)) lost += burstPackets
      path.estimate.addSample(delayMs)
      const times = { stallMs, jitterMs, durationMs: trips * delayMs, bytesPerMs: bytes / delayMs }
      const round = roundOf(trips * bytes, delayMs, {
        isCpuBound,
        lost: Math.min(lost, sent),
        wasLimited,
        wasAppLimited: !wasLimited,
        ...times,
      })
      path.endRound(round, BYTES_MAX)
      sums.share += rate / bytesPerMs / rounds
      sums.delayMs += delayMs / rounds
    }
    return sums
  }

  settled() {
    this.run(300)
    return this.run(300)
  }
}

describe('the congestion window', () => {
  test.each([1_250, 12_500, 125_000])('fills a link of %i bytes per ms, and keeps a deep queue short', bytesPerMs => {
    const link = new Link({ bytesPerMs })
    const { share, delayMs } = link.settled()
    expect(share).toBeGreaterThan(0.99)
    expect(delayMs).toBeLessThan(bytesPerMs < 10_000 ? 14 : 5)
    expect(link.path.isLinkLimited).toBe(true)
  })

  test('only doubles in slow start, even if its stream has less than an equal share', () => {
    const link = new Link()
    const { windowBytes } = link
    link.path.endRound(roundOf(windowBytes, 0.5, { streams: 4, bytesPerMs: 20 * windowBytes }), BYTES_MAX)
    expect(link.windowBytes).toBe(2 * windowBytes)
  })

  test('seldom overflows a queue that is too short to be measured', () => {
    const { share, dropped } = new Link({ bytesPerMs: 125_000, queueBytes: 32_768 }).settled()
    expect(share).toBeGreaterThan(0.95)
    expect(dropped).toBeLessThan(0.02)
  })

  test.each([
    [0.001, 0.9],
    [0.01, 0.9],
    [0.05, 0.9],
    [0.2, 0.8],
  ])('stays open at a random loss of %f', (loss, share) => {
    expect(new Link({ loss, baseMs: 10 }).settled().share).toBeGreaterThan(share)
  })

  test('stays open if packets are lost in bursts', () => {
    expect(new Link({ loss: 0.05, burstPackets: 10, baseMs: 3 }).settled().share).toBeGreaterThan(0.9)
  })

  test('does not take the overflow of such a queue for random loss (C23)', () => {
    const { share, dropped } = new Link({ bytesPerMs: 125_000, queueBytes: 32_768, loss: 0.05 }).settled()
    expect(share).toBeGreaterThan(0.9)
    expect(dropped).toBeLessThan(0.12)
  })

  test('takes loss seriously again once the random loss has ended', () => {
    const link = new Link({ bytesPerMs: 125_000, queueBytes: 32_768, loss: 0.1 })
    link.settled()
    link.loss = 0
    // The estimate of random loss fades over some hundred rounds.
    link.run(300)
    expect(link.settled().dropped).toBeLessThan(0.03)
  })

  test('takes about half of a link whose queue another flow fills, and drains the queue when that flow ends', () => {
    const link = new Link({ foreignBytes: 300_000 })
    expect(link.settled().share).toSatisfy((share: number) => share > 0.35 && share < 0.65)
    link.foreignBytes = 0
    link.run(30)
    expect(link.run(100).delayMs).toBeLessThan(5)
  })

  test('follows a link that becomes ten times slower, and faster again', () => {
    const link = new Link({ bytesPerMs: 125_000 })
    link.settled()
    link.bytesPerMs = 12_500
    link.run(20)
    expect(link.run(50).delayMs).toBeLessThan(6)
    link.bytesPerMs = 125_000
    link.run(20)
    expect(link.run(50).share).toBeGreaterThan(0.99)
  })

  test.each([20, 200])('fills a path that has become %i ms long', baseMs => {
    const link = new Link({ bytesPerMs: 5_000 })
    link.settled()
    link.baseMs = baseMs
    expect(link.settled().share).toBeGreaterThan(0.9)
  })

  test('keeps a queue that lasts as long as processes stall', () => {
    expect(new Link({ stallMs: 20 }).settled().delayMs).toSatisfy((ms: number) => ms > 15 && ms < 22)
  })

  test('grows like TCP in a queue that only stalls justify', () => {
    const link = new Link({ stallMs: 40 })
    link.run(25)
    const bytes = link.windowBytes
    expect(link.run(10).delayMs).toBeLessThan(20)
    expect(link.windowBytes - bytes).toBe(10 * PACKET)
  })

  test('does not learn random loss from a port that holds less than a stall', () => {
    const path = new Path(Infinity, PACKET)
    path.estimate.addSample(0.5)
    path.endRound(roundOf(PACKET, 0.5), BYTES_MAX)
    for (let round = 0; round < 100; round++) {
      const changes = { stallMs: 40, sent: 100, lost: round < 10 ? 0 : 2 }
      path.endRound(roundOf(path.controller.windowBytes, 10, changes), BYTES_MAX)
    }
    expect(path.controller.randomLossRate).toBe(0)
  })

  /** A sender that has backed off after an overflow, so that a slow round counts as calm. */
  function backedOff() {
    const path = new Path(Infinity, PACKET)
    path.estimate.addSample(0.5)
    /** Returns whether the window has shrunk. */
    const shrinksAfter = (delayMs: number, changes: Partial<Round>) => {
      const bytes = path.controller.windowBytes
      path.endRound(roundOf(bytes, delayMs, { sent: 400, bytesPerMs: 12_500, ...changes }), BYTES_MAX)
      return path.controller.windowBytes < bytes
    }
    for (const lost of [0, 40, 0]) shrinksAfter(0.5, { lost })
    return shrinksAfter
  }

  test('ignores the loss of a slow round, even if a stall has made it slow', () => {
    expect([0, 30].map(stallMs => backedOff()(0.5, { lost: 4, bytesPerMs: 4_000, stallMs }))).toEqual([false, false])
  })

  test('lets stalls justify no long queue in a round that loses a packet', () => {
    const shrinksWith = (lost: number) => {
      const shrinksAfter = backedOff()
      shrinksAfter(0.5, { lost: 4, bytesPerMs: 4_000 })
      for (let i = 0; i < 8; i++) shrinksAfter(0.5, { stallMs: 40 })
      return shrinksAfter(20, { lost, stallMs: 40 })
    }
    expect([0, 1].map(shrinksWith)).toEqual([false, true])
  })

  test('drains its queue although flow control holds the backlog before the window does', () => {
    const path = new Path(Infinity, PACKET)
    path.estimate.addSample(0.5)
    for (let i = 0; i < 10; i++) path.endRound(roundOf(path.controller.windowBytes, 0.5), BYTES_MAX)
    expect(path.controller.windowBytes).toBe(BYTES_MAX)
    for (let i = 0; i < 20; i++) {
      const bytes = path.controller.windowBytes
      path.endRound(roundOf(bytes, bytes / 12_500, { wasLimited: false }), BYTES_MAX)
    }
    expect(path.estimate.delayMs).toBeLessThan(6)
  })

  test('does not take the delay that jitter explains for a queue', () => {
    expect(new Link({ jitterMs: 1 }).settled().delayMs).toSatisfy((ms: number) => ms > 8 && ms < 12)
  })

  test('does not lengthen the queue of a bulk sender that stalls make look like a feed', () => {
    const link = new Link({ stallMs: 20, jitterMs: 3 })
    const { delayMs } = link.settled()
    for (let i = 0; i < 5; i++) {
      const changes = { stallMs: 20, jitterMs: 3, wasAppLimited: i === 0, bytesPerMs: i % 2 ? 11_000 : 14_000 }
      link.path.endRound(roundOf(link.windowBytes, link.windowBytes / link.bytesPerMs, changes), BYTES_MAX)
    }
    expect(link.windowBytes / link.bytesPerMs).toBeLessThan(1.25 * delayMs)
  })

  test('keeps its size for a feed whose route becomes longer', () => {
    const link = new Link({ wasLimited: false })
    link.baseMs = 100
    link.run(1)
    const bytes = link.windowBytes
    link.wasLimited = true
    link.run(1)
    expect(link.windowBytes).toBeGreaterThan(bytes)
  })

  test('finds the rate of a policer, and forgets it when the policer has gone', () => {
    const link = new Link({ bytesPerMs: 1_250, queueBytes: 0 })
    const { share, dropped } = link.settled()
    expect(share).toBeGreaterThan(0.85)
    expect(dropped).toBeLessThan(0.1)
    Object.assign(link, { bytesPerMs: 12_500, queueBytes: 131_072 })
    expect(link.settled().share).toBeGreaterThan(0.95)
    expect(link.path.controller.bytesPerMsMax).toBe(Infinity)
  })

  test.each([
    [0.5, true],
    [200, false],
  ])('takes heavy loss at a delay of %f ms for a policer: %s', (delayMs, isPolicer) => {
    const { path } = new Link()
    for (let round = 0; round < 60; round++)
      path.endRound(roundOf(12 * PACKET, delayMs, { streams: 3, lost: 7 }), BYTES_MAX)
    expect(Number.isFinite(path.controller.bytesPerMsMax)).toBe(isPolicer)
  })

  test('does not take one burst of loss for a policer', () => {
    const { path } = new Link()
    path.endRound(roundOf(95 * PACKET, 0.5), BYTES_MAX)
    path.endRound(roundOf(100 * PACKET, 0.5, { lost: 100 }), BYTES_MAX)
    expect(path.controller.bytesPerMsMax).toBe(Infinity)
  })

  /** The cap after intervals that lose so many of 100 packets. The first is sent at 1,400 bytes per ms. */
  function capAfter(...losses: number[]): number {
    const policer = new PolicerLimit()
    for (const lost of losses) policer.endRound(roundOf(100 * PACKET, 100, { lost }), 0, true)
    return policer.bytesPerMs
  }

  test('keeps a part of its rate when whole intervals are lost', () => {
    expect(capAfter(100, 100)).toBeCloseTo(1_400 / 8)
  })

  test('follows a policer that becomes stricter, and does not take its loss for random', () => {
    expect(capAfter(50, 50, 75, 10)).toBeCloseTo(1_400 * 0.5 * 0.25 * 0.9)
  })

  test('tests a lasting random loss for a policer only once', () => {
    const policer = new PolicerLimit()
    const capsAt = (lost: number) =>
      Array.from({ length: 10 }, () => {
        policer.endRound(roundOf(100 * PACKET, 100, { lost }), 0, true)
        return policer.bytesPerMs
      }).some(Number.isFinite)
    expect([30, 30, 0, 30].map(capsAt)).toEqual([true, false, false, true])
  })

  test('takes the delay of a burst for external only until the sender has a lasting backlog', () => {
    const path = new Path(Infinity, PACKET)
    const { controller } = path
    path.estimate.addSample(20)
    for (const wasAppLimited of [true, true, false]) {
      path.endRound(roundOf(controller.windowBytes, 200, { wasAppLimited }), BYTES_MAX)
      expect(controller.hasExternalDelay).toBe(wasAppLimited)
    }
  })

  test.each([
    [200, false],
    [130, true],
  ])('has backed off in vain if half the window lowers a rate of 255 to %i: %s', (bytesPerMs, isFutile) => {
    const path = new Path(Infinity, PACKET)
    path.estimate.addSample(9)
    for (const rate of [255, bytesPerMs, bytesPerMs])
      path.endRound(roundOf(path.controller.windowBytes, 150, { bytesPerMs: rate }), BYTES_MAX)
    expect(path.controller.hasExternalDelay).toBe(isFutile)
  })

  test('does not grow while the sender leaves it unused', () => {
    const link = new Link({ bytesPerMs: 125_000, wasLimited: false })
    const bytes = link.windowBytes
    link.run(100)
    expect(link.windowBytes).toBe(bytes)
    expect(link.path.isLinkLimited).toBe(false)
  })

  test.each([{ bytesPerMs: 1_000_000 }, { bytesPerMs: 50_000, isCpuBound: true }])(
    'opens fully and leaves the padding on where processors are the limit: %o',
    { tags: 'slow' },
    changes => {
      const link = new Link({ ...changes, queueBytes: 8_388_608 })
      link.settled()
      expect([link.windowBytes, link.path.isLinkLimited]).toEqual([2_097_152, false])
    },
  )
})
