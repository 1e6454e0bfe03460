import { describe, expect, test } from 'vitest'
import { CongestionWindow } from '../../src/congestion/congestion-window.js'
import { SeededRandom } from '../../src/sim/random.js'

const PACKET = 1_400

/** One stream on a link, as a fluid: what exceeds the path waits in the queue, and what exceeds that is lost. */
class Path {
  readonly window = new CongestionWindow(46 * PACKET, PACKET)
  bytesPerMs = 12_500
  baseMs = 0.5
  queueBytes = 1_048_576
  foreignBytes = 0
  loss = 0
  stallMs = 0
  isBusy = false
  wasLimited = true
  readonly #random = new SeededRandom(1)

  constructor(changes: Partial<Path> = {}) {
    Object.assign(this, changes)
    this.window.measured(this.baseMs)
  }

  /** Means over so many rounds: the share of the link, the delay, and the share of the packets that the queue dropped. */
  run(rounds: number) {
    const sums = { share: 0, delayMs: 0, dropped: 0 }
    for (let i = 0; i < rounds; i++) {
      const { window, bytesPerMs, stallMs, isBusy, wasLimited } = this
      const all = window.bytes + this.foreignBytes
      const passed = Math.min(all, bytesPerMs * this.baseMs + this.queueBytes)
      const delayMs = Math.max(this.baseMs, passed / bytesPerMs)
      const rate = (window.bytes * passed) / all / delayMs
      const sent = Math.ceil(window.bytes / PACKET)
      let lost = Math.ceil(sent * (1 - passed / all))
      sums.dropped += lost / sent / rounds
      for (let packet = lost; packet < sent; packet++) if (this.#random.chance(this.loss)) lost++
      window.measured(delayMs)
      const round = { delayMs, stallMs, isBusy, sent, lost, wasLimited, streams: 1, bytesPerMs: window.bytes / delayMs }
      window.adjust({ lastingDelayMs: delayMs, ...round }, 2_097_152)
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
    const path = new Path({ bytesPerMs })
    const { share, delayMs } = path.settled()
    expect(share).toBeGreaterThan(0.99)
    expect(delayMs).toBeLessThan(bytesPerMs < 10_000 ? 14 : 5)
    expect(path.window.isLinkLimited).toBe(true)
  })

  test('seldom overflows a queue that is too short to be measured', () => {
    const { share, dropped } = new Path({ bytesPerMs: 125_000, queueBytes: 32_768 }).settled()
    expect(share).toBeGreaterThan(0.95)
    expect(dropped).toBeLessThan(0.02)
  })

  test.each([
    [0.001, 0.9],
    [0.01, 0.9],
    [0.05, 0.9],
    [0.2, 0.8],
  ])('stays open at a random loss of %f', (loss, share) => {
    expect(new Path({ loss, baseMs: 10 }).settled().share).toBeGreaterThan(share)
  })

  test('does not linger at a window at which the loss has turned out to be random', () => {
    const path = new Path({ loss: 0.1, baseMs: 10 })
    path.run(10)
    expect(path.run(20).share).toBeGreaterThan(0.9)
  })

  test('does not take the overflow of such a queue for random loss (C23)', () => {
    const { share, dropped } = new Path({ bytesPerMs: 125_000, queueBytes: 32_768, loss: 0.05 }).settled()
    expect(share).toBeGreaterThan(0.9)
    expect(dropped).toBeLessThan(0.12)
  })

  test('takes loss seriously again once the random loss has ended', () => {
    const path = new Path({ bytesPerMs: 125_000, queueBytes: 32_768, loss: 0.1 })
    path.settled()
    path.loss = 0
    expect(path.settled().dropped).toBeLessThan(0.03)
  })

  test('takes about half of a link whose queue another flow fills, and drains the queue when that flow ends', () => {
    const path = new Path({ foreignBytes: 300_000 })
    expect(path.settled().share).toSatisfy((share: number) => share > 0.35 && share < 0.65)
    path.foreignBytes = 0
    path.run(30)
    expect(path.run(100).delayMs).toBeLessThan(5)
  })

  test('follows a link that becomes ten times slower, and faster again', () => {
    const path = new Path({ bytesPerMs: 125_000 })
    path.settled()
    path.bytesPerMs = 12_500
    path.run(20)
    expect(path.run(50).delayMs).toBeLessThan(6)
    path.bytesPerMs = 125_000
    path.run(20)
    expect(path.run(50).share).toBeGreaterThan(0.99)
  })

  test.each([20, 200])('fills a path that has become %i ms long', baseMs => {
    const path = new Path({ bytesPerMs: 5_000 })
    path.settled()
    path.baseMs = baseMs
    expect(path.settled().share).toBeGreaterThan(0.7)
  })

  test('keeps a queue that lasts as long as processes stall', () => {
    expect(new Path({ stallMs: 20 }).settled().delayMs).toSatisfy((ms: number) => ms > 15 && ms < 22)
  })

  test('grows like TCP in a queue that only stalls justify', () => {
    const path = new Path({ stallMs: 40 })
    path.run(25)
    const { bytes } = path.window
    expect(path.run(10).delayMs).toBeLessThan(20)
    expect(path.window.bytes - bytes).toBe(10 * PACKET)
  })

  test('leaves room in a port that has overflowed, and tries the longer queue again later', () => {
    const path = new Path({ stallMs: 40, queueBytes: 131_072 })
    expect(Array.from({ length: 100 }).some(() => path.run(1).dropped > 0)).toBe(true)
    path.queueBytes = 1_048_576
    path.run(10)
    expect(path.run(20).delayMs).toBeLessThan(5)
    path.run(300)
    expect(path.run(10).delayMs).toBeGreaterThan(30)
  })

  test('does not learn random loss from a port that holds less than a stall', () => {
    const window = new CongestionWindow(200 * PACKET, PACKET)
    window.measured(0.5)
    const usual = { delayMs: 10, lastingDelayMs: 10, stallMs: 40, isBusy: false, wasLimited: true, streams: 1 }
    for (let round = 0; round < 100; round++)
      window.adjust({ ...usual, sent: 100, lost: round < 10 ? 0 : 2, bytesPerMs: window.bytes / 10 }, 2_097_152)
    expect(window.lossRate).toBe(0)
  })

  test('does not grow while the sender leaves it unused', () => {
    const path = new Path({ bytesPerMs: 125_000, wasLimited: false })
    path.run(100)
    expect(path.window.bytes).toBe(46 * PACKET)
    expect(path.window.isLinkLimited).toBe(false)
  })

  test.each([{ bytesPerMs: 1_000_000 }, { bytesPerMs: 50_000, isBusy: true }])(
    'opens fully and leaves the padding on where processors are the limit: %o',
    changes => {
      const path = new Path({ ...changes, queueBytes: 8_388_608 })
      path.settled()
      expect([path.window.bytes, path.window.isLinkLimited]).toEqual([2_097_152, false])
    },
  )
})

test('among erratic delays, only one that lasts shrinks the window', () => {
  const window = new CongestionWindow(46 * PACKET, PACKET)
  window.measured(0.5)
  const growthAfter = (delayMs: number, lastingDelayMs: number) => {
    const { bytes } = window
    const usual = { stallMs: 0, isBusy: false, sent: 40, lost: 0, wasLimited: true, streams: 1, bytesPerMs: 5_000 }
    window.adjust({ delayMs, lastingDelayMs, ...usual }, 2_097_152)
    return window.bytes - bytes
  }
  for (const delayMs of [20, 1, 20, 1, 20, 1]) growthAfter(delayMs, 1)
  expect(window.isErratic).toBe(true)
  expect(growthAfter(20, 1)).toBe(PACKET)
  expect(growthAfter(20, 20)).toBeLessThan(0)
})
