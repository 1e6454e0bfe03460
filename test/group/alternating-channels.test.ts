import type { Channel, Group, JoinOptions, SendOptions } from 'tutti'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { membersOf } from '../setup/world.js'
import { byTier, SOAK } from '../tier.js'

const LIMITS = { windowBytesMax: 16_384 }
const newWorld = (seed = 1): Simulation => new Simulation({ seed, packetBytes: 512 })

/** The group itself, and channels. */
const placesOf = (group: Group, count: number): Channel[] =>
  Array.from({ length: count }, (_, i) => (i === 0 ? (group as never) : group.channel(`topic ${i}`)))

interface Received {
  readonly place: number
  readonly from: string
  readonly text: string
  readonly index: number | undefined
}

function record(group: Group, places: number): Received[] {
  const received: Received[] = []
  for (const [place, channel] of placesOf(group, places).entries()) {
    channel.on('message', each => received.push({ place, from: each.from.name, text: each.text(), index: each.index }))
    channel.on('told', each => received.push({ place, from: each.from.name, text: each.text(), index: undefined }))
  }
  return received
}

/** The texts from one sender, sorted by place and otherwise as they came. */
const byPlace = (received: readonly Pick<Received, 'place' | 'from' | 'text'>[], sender: string): string[] =>
  received
    .filter(({ from }) => from === sender)
    .toSorted((a, b) => a.place - b.place)
    .map(({ place, text }) => `${place} ${text}`)

/** Mostly small messages. Some straddle packets, and some are larger than the window. */
function feedOf(from: string, count: number, places: number): Omit<Received, 'index'>[] {
  const sizeOf = (i: number): number => (i % 149 === 148 ? 40_000 : i % 17 === 16 ? (i * 131) % 1_200 : i % 23)
  return Array.from({ length: count }, (_, i) => ({
    place: i % places,
    from,
    text: `${from}${i} ${'x'.repeat(sizeOf(i))}`,
  }))
}

const WAYS: SendOptions[] = [
  {},
  { safe: true },
  { order: 'causal' },
  { order: 'total' },
  { order: 'total', safe: true },
]

describe('small messages share packets', { tags: 'slow' }, () => {
  test.each([2, 1_000].flatMap(places => [...WAYS, 'tell' as const].map(way => ({ places, way }))))(
    'on $places channels: $way',
    async ({ places, way }) => {
      const sim = newWorld()
      const [a, b] = await membersOf(sim, ['a', 'b'])
      record(a, places)
      const received = record(b, places)
      const channels = placesOf(a, places)
      const before = a.stats().packetsOut
      const feed = Array.from({ length: 2_000 }, (_, i) => ({ place: i % places, from: 'a', text: `${i}`.padEnd(20) }))
      const sending = feed.map(({ place, text }) =>
        way === 'tell' ? channels[place].tell('b', text) : channels[place].send(text, way),
      )
      await sim.until(Promise.all(sending))
      await sim.runUntil(() => received.length === feed.length)
      expect(byPlace(received, 'a')).toEqual(byPlace(feed, 'a'))
      // A packet has room for sixteen.
      expect(a.stats().packetsOut - before).toBeLessThan(feed.length / 10)
    },
  )
})

const MODES: Record<string, JoinOptions> = {
  FIFO: {},
  'FIFO and safe': { safe: true },
  causal: { order: 'causal' },
  total: { order: 'total' },
  'total and safe': { order: 'total', safe: true },
  sealed: { order: 'total', secret: 'a secret that is long enough for a group' },
  'with a follower': { order: 'total', votersMax: 3 },
}
const TRIED = byTier(['causal', 'total and safe'], Object.keys(MODES))

describe.each(TRIED)(
  'under loss and through a crash, each channel keeps its guarantees: %s',
  { tags: 'slow' },
  mode => {
    test.each(Array.from({ length: SOAK ? 30 : 3 }, (_, i) => i + 1))('seed %i', async seed => {
      const [count, places] = [300, 2 + (seed % 4)]
      const sim = new Simulation({ seed })
      const groups = await membersOf(sim, ['a', 'b', 'c', 'd'], {
        ...MODES[mode],
        packetBytes: 1_400,
        limits: LIMITS,
        waiting() {},
      })
      const records = groups.map(group => record(group, places)).toSpliced(2, 1)
      const feeds = groups.map(({ self }) => feedOf(self.name, count, places))
      sim.impair({ loss: 0.03, duplicate: 0.01, reorder: 0.02 })
      const sending = groups.map((group, i) => {
        const channels = placesOf(group, places)
        return Promise.allSettled(feeds[i].map(({ place, text }) => channels[place].send(text)))
      })
      await sim.runUntil(() => records[0].filter(({ from }) => from === 'c').length > 20)
      sim.crash('c')
      const results = await sim.until(Promise.all(sending.toSpliced(2, 1)))
      expect(results.flat().filter(({ status }) => status === 'rejected')).toEqual([])
      await sim.run(5_000)

      const inOrder = (received: Received[]): Received[] => received.toSorted((x, y) => x.index! - y.index!)
      for (const received of records) {
        for (const feed of feeds.toSpliced(2, 1))
          expect(byPlace(received, feed[0].from)).toEqual(byPlace(feed, feed[0].from))
        const ofCrashed = byPlace(received, 'c')
        expect(ofCrashed).toEqual(byPlace(records[0], 'c'))
        expect(ofCrashed).toEqual(byPlace(feeds[2].slice(0, ofCrashed.length), 'c'))
        if (MODES[mode].order !== 'total') continue
        const ordered = inOrder(received)
        expect(ordered).toEqual(inOrder(records[0]))
        expect(ordered.map(({ index }) => index! - ordered[0].index!)).toEqual([...ordered.keys()])
        expect(ordered.filter(({ from }) => from === 'b')).toMatchObject(feeds[1])
      }
      for (const group of groups) expect(group.stats().dropped.malformed ?? 0).toBe(0)
      expect(sim.check()).toEqual([])
    })
  },
)

test('an answer on one channel does not overtake its cause on another that the sender alternates with', {
  tags: 'slow',
}, async () => {
  const sim = newWorld()
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'], { order: 'causal' })
  const received = record(c, 3)
  const [own, answering] = [a, b].map(group => placesOf(group, 3))
  for (const [place, channel] of answering.entries()) {
    channel.on('message', message => {
      if (message.from.name === 'a') void answering[place].send(`re ${message.text()}`)
    })
  }
  record(a, 3)
  sim.impair({ loss: 0.1, reorder: 0.1 })
  await sim.until(Promise.all(Array.from({ length: 600 }, (_, i) => own[i % 3].send(`${i}`))))
  await sim.runUntil(() => received.length === 1_200)
  const texts = received.map(({ text }) => text)
  expect(texts.filter((text, i) => texts.lastIndexOf(`re ${text}`, i) >= 0)).toEqual([])
})

test('direct messages keep their channels through a view change', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const received = record(b, 3)
  const channels = placesOf(a, 3)
  const feed = feedOf('a', 1_500, 3)
  sim.impair({ loss: 0.03 })
  const telling = async (): Promise<void> => {
    for (const [i, { place, text }] of feed.entries()) {
      await channels[place].tell('b', text)
      if (i % 30 === 0) await sim.sleep(20)
    }
  }
  const told = telling()
  await sim.join('orders', { name: 'c', packetBytes: 512 })
  expect(received.length).toBeLessThan(feed.length)
  await sim.until(told)
  await sim.runUntil(() => received.length === feed.length)
  expect(byPlace(received, 'a')).toEqual(byPlace(feed, 'a'))
})

test("a log replays the group's messages from among those of channels and of a replicated state", async () => {
  const sim = newWorld()
  const options = { log: { dir: 'log' }, packetBytes: 512 }
  const groups = await membersOf(sim, ['a', 'b', 'c'], options)
  const [received] = groups.map(group => record(group, 3))
  const machine = { initial: (): number => 0, apply: (sum: number, more: number): number => sum + more }
  const sum = await sim.until(groups[0].replicate('sum', machine))
  const channels = placesOf(groups[0], 3)
  const sendAll = (count: number): Promise<unknown> =>
    Promise.all(feedOf('a', count, 3).flatMap(({ place, text }) => [channels[place].send(text), sum.send(1)]))
  await sim.until(sendAll(200))
  await sim.run(500)
  sim.crash('c')
  await sim.until(sendAll(100))
  const again = await sim.join('orders', { ...options, name: 'c' })
  const replayed = record(again, 1)
  await sim.runUntil(() => replayed.length >= 101)
  expect(replayed).toEqual(received.filter(({ place }) => place === 0))
  expect((await sim.until(again.replicate('sum', machine))).state).toBe(300)
})

test('loops can await their sends while the windows are full of tiny messages in total order', {
  tags: 'slow',
}, async () => {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b'], { order: 'total', limits: LIMITS })
  const count = 4_000
  const loop = async (channel: Channel): Promise<number> => {
    let read = 0
    for await (const event of channel) {
      if (event.type !== 'message' || event.length > 1) continue
      if (read % 500 === 0) await channel.send('reply')
      if (++read === count) break
    }
    return read
  }
  const feed = async (channels: readonly Channel[]): Promise<void> => {
    for (let i = 0; i < count; i++) await channels[i % 2].send('x')
  }
  const channels = groups.map(group => placesOf(group, 3).slice(1))
  const [read] = await sim.until(Promise.all([Promise.all(channels.flat().map(loop)), ...channels.map(feed)]))
  expect(read).toEqual([count, count, count, count])
})

describe('a train is few deliveries', { tags: 'slow' }, () => {
  async function deliveriesOf(places: number, bytes: number, options: JoinOptions): Promise<number> {
    const sim = new Simulation({ seed: 1 })
    const [a, b] = await membersOf(sim, ['a', 'b'], { ...options, packetBytes: 1_400 })
    record(a, places)
    let [deliveries, messages] = [0, 0]
    for (const channel of placesOf(b, places)) {
      channel.on('batch', batch => {
        deliveries += batch.deliveries.length
        messages += batch.length
      })
    }
    const channels = placesOf(a, places)
    for (let i = 0; i < 1_000; i++) void channels[i % places].send(new Uint8Array(bytes))
    await sim.runUntil(() => messages === 1_000)
    return deliveries
  }

  test('if its messages alternate between channels', async () => {
    expect(await deliveriesOf(3, 20, {})).toBeLessThan(100)
  })

  test('if its messages straddle packets', async () => {
    // They take 515 packets, which may arrive one by one.
    expect(await deliveriesOf(1, 700, {})).toBeLessThanOrEqual(515)
  })
})
