import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { feedCostOf } from '../../../bench/feed/run.js'
import { inRounds } from '../../../bench/harness/rounds.js'
import { FrameSplitter, framed } from '../../../bench/wire/frames.js'
import { wireFiguresOf } from '../../../bench/wire/run.js'

describe('the costs of a link and of a feed', () => {
  it('come from interleaved runs, with the median of each figure', async () => {
    const runs: Record<string, number[]> = { a: [9, 1, 2], b: [20, 30, 10] }
    const measure = async ({ name }: { name: string }) => {
      const n = runs[name].shift()!
      return { n, inverse: -n }
    }
    const order: string[] = []
    const rounds = { repetitions: 3, onRun: ({ name }: { name: string }) => void order.push(name) }
    expect(await inRounds([{ name: 'a' }, { name: 'b' }], rounds, measure)).toMatchObject([
      { name: 'a', n: 2, inverse: -2, runs: [{ n: 9 }, { n: 1 }, { n: 2 }] },
      { name: 'b', n: 20, inverse: -20 },
    ])
    expect(order.join('')).toMatch(/^(ab|ba){3}$/)
  })

  it('take the goodput of the slowest receiver, and the CPU time of the average one', () => {
    const sender = { ms: 1_000, cpuMicros: 100_000, messages: 0 }
    const fast = { ms: 2_000, cpuMicros: 800_000, messages: 24_000 }
    const slow = { ms: 1_000, cpuMicros: 200_000, messages: 8_000 }
    expect(wireFiguresOf([sender, fast, slow], 100, 700)).toEqual({
      goodput: expect.closeTo(0.448),
      receiverCores: expect.closeTo(0.3),
      receiverMicrosPerPacket: expect.closeTo(60),
      senderCores: expect.closeTo(0.1),
      senderMicrosPerPacket: expect.closeTo(20),
    })
  })

  it('count the broker, and the latencies of both subscribers', () => {
    const publisher = { ms: 1_000, cpuMicros: 400, messages: 4, latenciesMs: [] }
    const first = { ms: 1_000, cpuMicros: 80, messages: 4, latenciesMs: [1, 1, 2, 2] }
    const second = { ms: 1_000, cpuMicros: 160, messages: 3, latenciesMs: [3, 9, 3] }
    expect(feedCostOf([publisher, first, second], { ms: 2_000, cpuMicros: 400, messages: 0 })).toEqual({
      messagesPerSecond: 3,
      totalMicros: expect.closeTo(210),
      publisherMicros: expect.closeTo(100),
      subscriberMicros: expect.closeTo(30),
      p50Ms: 2,
      p99Ms: 9,
    })
  })

  it('let TCP deliver whole messages, however the stream is cut', { tags: 'slow' }, async () => {
    const anyMessages = fc.array(fc.uint8Array({ minLength: 1, maxLength: 12 }))
    const anySizes = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 })
    await fc.assert(
      fc.property(anyMessages, anySizes, (messages, sizes) => {
        const stream = Buffer.concat(messages.map(message => framed(message, 2)))
        const delivered: number[][] = []
        const splitter = new FrameSplitter(message => delivered.push([...message]))
        for (let at = 0, i = 0; at < stream.length; at += sizes[i++ % sizes.length])
          splitter.push(stream.subarray(at, at + sizes[i % sizes.length]))
        expect(delivered).toEqual(messages.flatMap(message => [[...message], [...message]]))
      }),
    )
  })
})
