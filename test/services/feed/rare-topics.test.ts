import { TopicBus } from 'tutti/bus'
import { expect, test, vi } from 'vitest'
import { PatternTree, TOPIC_PATTERNS } from '../../../src/base/pattern-tree.js'
import { emptyFilter } from '../../../src/log/archive/topic-filter.js'
import { ReusedMemory } from '../../../src/log/reused-memory.js'
import { PageWriter } from '../../../src/services/feed/page.js'
import { answerFrom } from '../../../src/services/feed/page-reader.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { byTier, FULL } from '../../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { FeedWorld, range, read } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)

/** A span with such a message is large enough to store its filter. */
const BYTES = 17_000
const PATTERNS = ['>', 'a.>', '*.b', 'a.b', 'b.*.c', '*.*.*.*.a', 'c', 'never.>']

function matches(pattern, topic) {
  const tree = new PatternTree(TOPIC_PATTERNS)
  tree.add(pattern, pattern)
  return tree.match(topic).length > 0
}

/** Counts the bytes that a server reads from its log from now on. */
function watchReads(world, name) {
  const spies = [...world.disk(name, 'log').files.values()].map(file => vi.spyOn(file, 'read').mockClear())
  return () => spies.flatMap(spy => spy.mock.results).reduce((sum, { value }) => sum + value.length, 0)
}

test('a rare topic costs few reads, also after a restart, and its cursor passes the other messages', async () => {
  const world = await new FeedWorld().begin('a')
  for (const topic of ['line.a', 'rare.a', 'line.a', 'line.a']) {
    for (const _ of range(1, topic === 'rare.a' ? 1 : 12)) await world.publish(1, { topic, bytes: BYTES })
    await world.overwrite(10_000)
  }
  const readRare = async name => {
    const bus = await world.client(name)
    const readBytes = watchReads(world, 'a')
    const [subscription, now] = [bus.subscribe('rare.*', { from: 'start' }), bus.subscribe('>', { from: 'now' })]
    const reader = read(subscription)
    await world.run(500)
    expect(reader.numbers).toEqual([13])
    expect(subscription.cursor).toBe(now.cursor)
    expect(readBytes()).toBeLessThan(8 * BYTES)
  }
  await readRare('x')
  await world.leave('a')
  await world.serve('a', { servers: 1 })
  await readRare('y')
})

test('a page ends after many unread spans, and in the view of its last message', async () => {
  const reads = []
  /** Each span has a new view, whose tag is the index of its one message. */
  async function* read(index, isNeeded) {
    for (let last = index + 1; ; last++) {
      const entries = isNeeded({ last, topics: emptyFilter() }) ? [{ type: 'view', view: { tag: last } }] : []
      if (entries.length > 0) reads.push(last)
      yield { after: last - 1, last, first: { view: { tag: last - 1 } }, entries }
    }
  }
  const archive = { opened() {}, extent: { index: 0 }, read }
  const context = { clock: { timeOfDay: () => 0 }, budget: { spend: () => false } }
  const selection = { channel: { tag: 1, check: 0 }, bus: { name: 'bus', pattern: 'rare' } }
  const endOf = after =>
    answerFrom(archive, ['read', 1, ['index', after], 1_500, selection], new PageWriter(new ReusedMemory()), context)
  expect(await endOf(0)).toEqual(['page', 1_025, 1_025, []])
  expect(await endOf(1_025)).toEqual(['page', 1_500, 1_500, []])
  expect(reads).toEqual([1_025, 1_500])
})

test.each(range(1, byTier(1, 3, 40)))(
  'filters hide no message, in segments, kept files, stubs and copies (seed %i)',
  async seed => {
    const random = new SeededRandom(seed)
    const world = await new FeedWorld().begin()
    const busOf = (client, name) => new TopicBus(world.groups[client], name)
    const buses = { first: busOf('publisher', 'first'), second: busOf('publisher', 'second') }
    const sent = []
    for (const n of range(1, 40)) {
      const name = random.pick(Object.keys(buses))
      const topic = Array.from({ length: random.pick([1, 2, 2, 3, 5]) }, () => random.pick([...'abc'])).join('.')
      const retain = random.chance(0.1)
      await world.until(buses[name].publish(topic, { n, pad: new Uint8Array(retain ? 10 : BYTES) }, { retain }))
      sent.push({ n, name, topic })
      if (n % 15 === 0) await world.overwrite(80_000)
      else if (random.chance(0.1)) await world.client(`passer${n}`)
      await world.run(30)
    }
    const expectAll = async client => {
      await world.client(client)
      for (const name of Object.keys(buses)) {
        const bus = busOf(client, name)
        // One at a time, because readers that begin together share a request.
        for (const pattern of PATTERNS.filter(() => FULL || random.chance(0.5))) {
          using subscription = bus.subscribe(pattern, { from: 'start' })
          const reader = read(subscription)
          await world.runUntil(() => world.groups[client].stats().subscriptions[0].behind === 0)
          const wanted = sent.filter(each => each.name === name && matches(pattern, each.topic))
          expect(reader.numbers, `${name} ${pattern}`).toEqual(wanted.map(({ n }) => n))
        }
      }
    }
    expect(world.keptFilesOf('b').some(name => name.endsWith('.stub'))).toBe(true)
    await expectAll('x')
    for (const name of 'abc') {
      world.crash(name)
      await world.serve(name, { log: { dir: 'new' } })
      await world.runUntil(() => world.groups[name].stats().history.state === 'whole')
    }
    await expectAll('y')
  },
)
