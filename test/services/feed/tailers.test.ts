// The limits of the tail and of the pages take many megabytes to reach, so these tests replace the group by a list.
import { describe, expect, test } from 'vitest'
import { Fifo } from '../../../src/runtime/fifo.js'
import { Selector } from '../../../src/services/feed/selector.js'
import { Tailers } from '../../../src/services/feed/tailers.js'
import { pack } from '../../../src/services/msgpack/index.js'
import { range } from './feed-world.js'

const MIB = 1 << 20
const CHANNEL = { tag: 7, check: 0 }
const SOURCE = { tag: 1, tokenBase: 0, from: { name: 'p', incarnation: '1' } }
const markAt = index => ({ tag: 1, index, token: index })
const selectionOf = pattern => ({ channel: CHANNEL, bus: { name: 'bus', pattern } })
const settled = () => new Promise(resolve => setImmediate(resolve))

/** A member and its server. The test decides when a request is answered, and when a reader reads. */
class Bench {
  nowMs = 0
  clock = { now: () => this.nowMs, timeOfDay: () => this.nowMs }
  delivered = markAt(0)
  durable = markAt(0)
  requestBytesMax = MIB
  tailers = new Tailers(this, selectionOf('>'))
  log = []
  pages = 0
  #queries = []
  #messages = new Map()

  fetch = query => new Promise(resolve => this.#queries.push({ query, resolve }))
  nextTurn = async () => {}
  onLastEnded() {}

  publish(topic, count, size = 100_000) {
    const bytes = this.#messages.getOrInsertComputed(`${topic} ${size}`, () => pack([topic, new Uint8Array(size)]))
    for (let i = 0; i < count; i++) {
      const index = this.log.length + 1
      this.log.push({ topic, tag: 1, index, source: SOURCE, bytes, start: 0, end: bytes.length })
      const forEach = visit => visit(bytes, 0, bytes.length)
      this.tailers.onDelivery({ channel: CHANNEL.tag, check: 0, index, forEach, ...SOURCE }, 1, index - 1)
      this.delivered = markAt(index)
      this.nowMs += 10
    }
  }

  sync() {
    this.durable = this.delivered
    this.tailers.onDurable()
  }

  restart() {
    this.tailers.onStint(undefined)
    this.tailers.onStint(this.delivered)
  }

  /** Its `read` takes at most that many messages. Like a loop, it shifts again only once the tailer has woken it. */
  open(pattern, origin, tailMax = undefined) {
    const tailer = this.tailers.open(selectionOf(pattern), origin, tailMax)
    const after = origin === 'now' ? this.log.length : (origin.index ?? 0)
    const indexes = []
    const read = (count = Number.POSITIVE_INFINITY) => {
      for (let left = count; left > 0 && !reader.isWaiting; left--) {
        const entry = tailer.shift()
        if (entry === undefined) {
          reader.isWaiting = true
          void tailer.changed().then(() => {
            reader.isWaiting = false
            read(left)
          })
        } else if (
          tailer.selector.topicOf(entry.bytes, entry.start, entry.end - entry.start).topic !==
          this.log[entry.index - 1].topic
        )
          throw new Error('an entry has the bytes of another message')
        else indexes.push(entry.index)
      }
    }
    const wanted = () =>
      this.log.flatMap(({ topic, index }) => (index > after && ['>', '*', topic].includes(pattern) ? index : []))
    const reader = { tailer, indexes, read, wanted, isWaiting: false }
    return reader
  }

  /** Answers at most that many requests, in their order. */
  async serve(count = Number.POSITIVE_INFINITY) {
    await settled()
    for (let left = count; left > 0 && this.#queries.length > 0;) {
      const { query, resolve } = this.#queries.shift()
      if (!query.isWanted()) resolve(undefined)
      else {
        resolve(this.#pageFor(query))
        left--
        await settled()
      }
    }
  }

  #pageFor({ selection, start, upTo }) {
    const [selector, entries, last] = [new Selector(selection), new Fifo(), upTo()]
    let index = start().at(-1)
    for (let bytes = 0; index < last && bytes < MIB; index++) {
      const entry = this.log[index]
      if (!selector.selectsPlain(entry.bytes, 0, entry.end)) continue
      entries.push(entry)
      bytes += entry.end
    }
    this.pages++
    return { entries, end: { tag: index < last ? 1 : 0, index } }
  }
}

/** A bench whose log has that many messages of 100 kB, and whose tail has none. */
function withPast(count, size = undefined) {
  const bench = new Bench()
  bench.publish('a', count, size)
  bench.sync()
  return bench
}

async function expectToFinish(bench, readers) {
  bench.sync()
  while (readers.some(({ tailer }) => !tailer.isCurrent)) {
    const progress = () => readers.reduce((sum, { indexes }) => sum + indexes.length, bench.pages)
    const before = progress()
    for (const { read } of readers) read()
    await bench.serve()
    expect(progress()).toBeGreaterThan(before)
  }
  for (const { tailer, indexes, wanted } of readers) {
    expect(indexes).toEqual(wanted())
    expect(tailer.position.index).toBe(bench.log.length)
    tailer.close()
  }
  expect(bench.tailers.store.bytes).toBe(0)
}

describe('the tail of a bus', () => {
  test('keeps a message once for all readers of a pattern', async () => {
    const bench = new Bench()
    const readers = range(1, 50).map(() => bench.open('a', 'now'))
    await bench.serve()
    bench.publish('a', 150)
    await expectToFinish(bench, readers)
    expect(bench.pages).toBe(1)
  })

  test('drops the messages of stalled readers, and not those of a prompt or a slow one', async () => {
    const bench = new Bench()
    const stalled = [bench.open('a', 'now'), ...range(1, 100).map(n => bench.open(`t${n}`, 'now'))]
    const [prompt, slow] = [bench.open('a', 'now'), bench.open('rare', 'now')]
    await bench.serve()
    prompt.read()
    bench.publish('rare', 2, 10)
    for (let n = 1; n <= 100; n++) bench.publish(`t${n}`, 1)
    for (let burst = 0; burst < 2; burst++) {
      bench.sync()
      await bench.serve()
      bench.publish('a', 100)
    }
    bench.sync()
    slow.read()
    await bench.serve()
    expect([prompt.indexes.length, slow.indexes.length, bench.pages]).toEqual([200, 2, 1])
    // 10 MB of the last burst leave room for at most 67 of their messages.
    expect(stalled.filter(({ tailer }) => tailer.isLive).length).toBeLessThanOrEqual(67)
    await expectToFinish(bench, [prompt, slow, ...stalled])
  })

  test('lets readers take its durable messages after the stint, and keeps them once', async () => {
    const bench = new Bench()
    const readers = range(1, 5).map(() => bench.open('a', 'now'))
    await bench.serve()
    bench.publish('a', 10)
    bench.sync()
    bench.publish('a', 1)
    bench.tailers.end()
    expect(bench.tailers.store.bytes).toBeLessThan(2 * MIB)
    for (const { read } of readers) read()
    for (const { indexes, tailer } of readers) expect([indexes, tailer.isEnded]).toEqual([range(1, 10), true])
  })
})

describe('the pages of a bus', () => {
  test('are fetched once for readers at nearby places, who leave a stalled one behind', async () => {
    const bench = withPast(440)
    const stalled = bench.open('a', markAt(0))
    const readers = range(0, 9).map(index => bench.open(index % 2 ? 'a' : '*', markAt(index)))
    for (const { read } of readers) read()
    await bench.serve()
    expect(readers.every(({ tailer }) => tailer.isCurrent)).toBe(true)
    expect(bench.pages).toBeLessThanOrEqual(42)
    await expectToFinish(bench, [stalled, ...readers])
  })

  test('take at most 32 MiB for readers that stall at many places, which costs another reader nothing', {
    tags: 'slow',
  }, async () => {
    const bench = withPast(1_200)
    const stalled = range(0, 39).map(n => bench.open('a', markAt(25 * n)))
    await bench.serve()
    expect(bench.tailers.store.bytes).toBeLessThanOrEqual(32 * MIB)
    const [before, reader] = [bench.pages, bench.open('a', markAt(1_090))]
    while (!reader.tailer.isCurrent) {
      reader.read(5)
      await bench.serve()
    }
    expect(bench.pages - before).toBe(10)
    await expectToFinish(bench, [reader, ...stalled])
  })

  test('leave each of many slow readers its share, so that it does not fetch a page for each message', async () => {
    const bench = withPast(12_000, 10_000)
    const readers = range(0, 39).map(n => bench.open('a', markAt(300 * n)))
    for (let round = 0; round < 100; round++) {
      for (const { read } of readers) read(1)
      await bench.serve()
      expect(bench.tailers.store.bytes).toBeLessThanOrEqual(32 * MIB)
    }
    for (const [n, { indexes }] of readers.entries()) expect(indexes).toEqual(range(300 * n + 1, 300 * n + 100))
    expect(bench.pages).toBeLessThan(5 * readers.length)
  })

  test('may exceed the limit with the large messages of one reader', async () => {
    const bench = withPast(4, 20 * MIB)
    const reader = bench.open('a', 'start')
    await bench.serve()
    await expectToFinish(bench, [reader])
    expect(bench.pages).toBe(4)
  })
})

test.each([1, 2, 3])('readers get their messages once and in order, seed %i', { tags: 'slow' }, async seed => {
  let state = seed
  const below = limit => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0
    return Math.floor((state / 2 ** 32) * limit)
  }
  const pick = list => list[below(list.length)]
  const [bench, readers] = [withPast(300, 300_000), []]
  const origin = () => pick(['now', 'start', markAt(below(bench.durable.index)), markAt(below(bench.durable.index))])
  const steps = [
    () => bench.publish(pick(['a', 'b', 'c']), 1 + below(6), pick([10, 30_000, 300_000])),
    () => bench.sync(),
    () => bench.serve(below(8)),
    () => bench.serve(below(8)),
    () => readers.push(bench.open(pick(['a', 'b', 'c', '*', '>']), origin(), pick([undefined, undefined, 0, 3]))),
    () => pick(readers)?.read(below(20)),
    () => pick(readers)?.read(below(200)),
    () => below(4) === 0 && readers.splice(below(readers.length), 1)[0]?.tailer.close(),
    () => below(20) === 0 && bench.restart(),
  ]
  for (let step = 0; step < 600; step++) await pick(steps)()
  await expectToFinish(bench, readers)
})
