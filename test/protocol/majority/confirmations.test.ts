import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import type { PacketCounts } from '../../../src/sim/packet-census.js'
import { ControlReader, encodeControl } from '../../../src/wire/control-codec.js'
import { groupTagFor } from '../../../src/wire/group-name.js'
import { CONTROL, kindOf } from '../../../src/wire/header.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { type Client, FeedSite } from './feed-site.js'

const PEERS = { multicast: false, peers: true }
const SLOW_DISK_MS = 40
/** A few hops, and no sync. */
const PROMPT_MS = 5

const total = (counts: PacketCounts) => Object.values(counts).reduce((sum, { packets }) => sum + packets, 0)
const longest = (calls: readonly { ms: number }[]) => Math.max(...calls.map(({ ms }) => ms))
const longestRead = ({ readAtMs }: Client, calls: readonly { n: number; atMs: number }[]) =>
  Math.max(...calls.map(({ n, atMs }) => (readAtMs[n] ?? Number.POSITIVE_INFINITY) - atMs))

describe.each([
  { network: 'peers', consumers: 3, resumes: true, most: 20, tags: [] },
  { network: 'peers', consumers: 10, resumes: true, most: 36, tags: ['slow'] },
  { network: 'peers', consumers: 3, resumes: false, most: 20, tags: ['slow'] },
  { network: 'multicast', consumers: 3, resumes: true, most: 8, tags: ['slow'] },
])('with $network and $consumers consumers, of which `from` is $resumes', ({ network, most, tags, ...layout }) => {
  const CALLS = 100

  /** Beyond the idle traffic. */
  async function datagramsOf(site: FeedSite, intervalMs: number, call: () => Promise<unknown>): Promise<number> {
    const idle = await site.census(() => site.run(CALLS * intervalMs))
    await site.paced(10, intervalMs, call)
    return (total(await site.census(() => site.paced(CALLS, intervalMs, call))) - total(idle)) / CALLS
  }

  test(`a publish, a map write, and each step of a lock take at most ${most} datagrams`, { tags }, async () => {
    const site = await FeedSite.of(layout, network === 'peers' ? PEERS : {})
    const { group } = site.publisher
    expect(await datagramsOf(site, 10, () => site.publish())).toBeLessThanOrEqual(most)
    const map = await site.until(ReplicatedMap.open(group, 'stock'))
    await site.until(lock(group, 'stock', () => {}))
    await site.run(2_000)
    expect(await datagramsOf(site, 10, () => map.set('k', site.nowMs))).toBeLessThanOrEqual(most)
    await site.run(2_000)
    expect((await datagramsOf(site, 25, () => lock(group, 'stock', () => {}))) / 2).toBeLessThanOrEqual(most)
  })
})

test.each([
  ['waits for the disks', true, {}],
  ['waits for the disks, although the publisher does not', true, { durable: false }],
  ['reads at once', false, {}],
])('a client that %s gets two packets for a message', async (_, resumes, options) => {
  const site = await FeedSite.of({ resumes }, PEERS)
  await site.paced(10, 10, () => site.publish(options))
  const reader = new ControlReader()
  let packets = 0
  site.onArrival('consumer-0', ({ bytes, offset, from }) => {
    const frame = kindOf(bytes, offset) === CONTROL ? reader.read(bytes, offset, from) : undefined
    if (!frame?.beat && !frame?.probe && !frame?.alive && !frame?.hail) packets++
  })
  const calls = await site.paced(50, 15, () => site.publish(options))
  expect(longestRead(site.consumers[0], calls)).toBeLessThan(15)
  expect(packets / 50).toBeCloseTo(2, 0.7)
})

describe('beside subscriptions with `from`, nobody else waits for slow disks', () => {
  async function slowSite(): Promise<FeedSite> {
    const site = await FeedSite.of({ consumers: 1 }, PEERS)
    site.slowDisks(SLOW_DISK_MS)
    await site.paced(10, 60, () => site.publish())
    return site
  }

  test('neither a plain subscriber nor a call with `durable: false`', async () => {
    const site = await slowSite()
    const plain = await site.consumer('plain', false)
    await site.run(1_000)
    const durable = await site.paced(10, 60, () => site.publish())
    const others = await site.paced(10, 60, () => site.publish({ durable: false }))
    expect(longest(others)).toBeLessThan(PROMPT_MS)
    expect(longestRead(plain, [...durable, ...others])).toBeLessThan(PROMPT_MS)
    expect(Math.min(...durable.map(({ ms }) => ms))).toBeGreaterThan(SLOW_DISK_MS)
  })

  test('nor such a call that shares its packet with a durable one', async () => {
    const site = await slowSite()
    const calls = [site.publish(), site.publish({ durable: false }), site.publish()]
    const [before, plain, after] = await site.until(Promise.all(calls))
    expect(plain.ms).toBeLessThan(PROMPT_MS)
    for (const { ms } of [before, after]) expect(ms).toBeGreaterThan(SLOW_DISK_MS)
    expect(after.ms).toBeLessThan(2 * SLOW_DISK_MS)
  })

  test('nor the first message of a plain subscription at a client that has waited so far', async () => {
    const site = await slowSite()
    const both = { ...site.consumers[0], readAtMs: [] }
    // The first plain subscription opens the retained values, and that takes the disks.
    const first = site.subscribe(both, false)
    await site.run(1_000)
    first.close()
    await site.paced(10, 60, () => site.publish())
    site.subscribe(both, false)
    const call = await site.until(site.publish())
    expect(longestRead(both, [call])).toBeLessThan(PROMPT_MS)
  })

  test.each(['listener', 'batch', 'loop'])('nor a new %s of the group', async reader => {
    const site = await slowSite()
    const [{ group }] = site.consumers
    for (const each of [group, site.publisher.group, ...Object.values(site.servers)]) each.events.discardUnread()
    await site.paced(5, 60, () => site.publisher.group.send('x'))
    let readAtMs = 0
    const note = ({ type } = { type: 'message' }) => {
      if (type !== 'view') readAtMs = site.nowMs
    }
    if (reader !== 'loop') group.on(reader === 'batch' ? 'batch' : 'message', () => note())
    else void Array.fromAsync(group, note)
    await site.run(0.01)
    const atMs = site.nowMs
    await site.until(site.publisher.group.send('x'))
    expect(readAtMs - atMs).toBeGreaterThan(0.01)
    expect(readAtMs - atMs).toBeLessThan(PROMPT_MS)
  })

  test.each(['sender', 'reader'])('nor a %s that often does, and then loses a confirmation', async role => {
    const site = await FeedSite.of({ consumers: 1 })
    site.slowDisks(SLOW_DISK_MS)
    const client = role === 'sender' ? site.publisher : site.consumers[0]
    let readAtMs = Number.NaN
    if (role === 'reader') client.group.on('message', () => (readAtMs = site.nowMs))
    await site.paced(15, 3 * SLOW_DISK_MS, () => site.publish())
    const atMs = site.nowMs
    let lost = 0
    site.drop(({ control }) => !!control?.confirm && site.nowMs < atMs + 3 && ++lost > 0)
    await site.until<unknown>(role === 'sender' ? site.publish({ durable: false }) : site.publisher.group.send('x'))
    expect(lost).toBeGreaterThan(0)
    expect((role === 'sender' ? site.nowMs : readAtMs) - atMs).toBeLessThan(2 * PROMPT_MS)
  })

  test('nor a sender that fills its window with `durable: false`', { tags: 'slow' }, async () => {
    const site = await slowSite()
    site.slowDisks(200)
    await site.paced(10, 300, () => site.publish())
    const text = 'x'.repeat(10_000)
    const calls = Array.from({ length: 300 }, () => site.publish({ durable: false }, site.publisher, text))
    expect(longest(await site.until(Promise.all(calls)))).toBeLessThan(200)
  })
})

test.each([
  ['the second server is paused', (site: FeedSite) => site.pause(site.ranked[1], 1_000)],
  ['the third server is far away', (site: FeedSite) => site.distance(site.ranked[2], 100)],
  ['the disk of the second server is slow', (site: FeedSite) => site.slowDisks(200, [site.ranked[1]])],
  ["the sequencer's disk is slow", (site: FeedSite) => site.slowDisks(200, [site.ranked[0]])],
])('nobody waits if %s', async (_, slow) => {
  const site = await FeedSite.of({ consumers: 1 }, PEERS)
  await site.paced(5, 20, () => site.publish())
  slow(site)
  const calls = await site.paced(30, 20, () => site.publish())
  expect(longest(calls)).toBeLessThan(15)
  expect(longestRead(site.consumers[0], calls)).toBeLessThan(15)
})

test('neither a request nor a reply overtakes the write before it', async () => {
  const site = await FeedSite.of({ consumers: 1 }, PEERS)
  const [caller, worker] = [site.publisher, site.consumers[0]]
  const [near, far] = await site.until(Promise.all([caller, worker].map(({ group }) => ReplicatedMap.open(group, 'm'))))
  worker.bus.respond('echo', () => far.set('reply', far.get('request')))
  await site.run(100)
  // Far from the sequencer, a confirmation is slower than a message from the other client.
  for (const [{ name }, key] of [
    [worker, 'request'],
    [caller, 'reply'],
  ] as const) {
    const heal = site.impair({ delayMs: [2, 2] }, { from: site.ranked[0], to: name })
    site.slowDisks(5)
    for (let i = 0; i < 5; i++) {
      await site.until(
        near
          .set('request', `${key} ${i}`)
          .then(() => caller.bus.request('echo', 0))
          .then(() => {
            expect(near.get('reply')).toBe(`${key} ${i}`)
          }),
      )
    }
    heal()
  }
})

describe('a message is only delayed', () => {
  test.each(['confirm', 'stored', 'ack'] as const)('if each `%s` is lost for a while', async kind => {
    const site = await FeedSite.of({ consumers: 1 })
    await site.paced(10, 20, () => site.publish())
    const untilMs = site.nowMs + 15
    let lost = 0
    site.drop(({ control }) => !!control?.[kind] && site.nowMs < untilMs && ++lost > 0)
    const call = await site.until(site.publish())
    await site.run(100)
    expect(lost).toBeGreaterThan(0)
    expect(Math.max(call.ms, longestRead(site.consumers[0], [call]))).toBeLessThan(60)
  })

  test('if no confirmation ever arrives', async () => {
    const site = await FeedSite.of({ consumers: 1 })
    site.drop(({ control }) => !!control?.confirm)
    const calls = await site.paced(5, 20, () => site.publish())
    await site.run(1_000)
    expect(Math.max(longest(calls), longestRead(site.consumers[0], calls))).toBeLessThan(1_000)
  })

  test.each(['order', 'stored', 'confirm'])('if the sequencer dies at the first `%s`', async kind => {
    allowWarnings(...FAULT_WARNINGS)
    const site = await FeedSite.of({ consumers: 1 })
    await site.paced(5, 20, () => site.publish())
    const [sequencer] = site.ranked
    let isDue = false
    site.drop(({ from, isData, control }) => {
      isDue ||= kind === 'order' ? isData && from === sequencer : control?.body === kind
      return isDue && from === sequencer && !isData
    })
    const publishing = site.publish()
    await site.runUntil(() => isDue)
    site.crash(sequencer, { losesPower: true })
    const call = await site.until(publishing)
    await site.run(100)
    expect(longestRead(site.consumers[0], [call])).toBeLessThan(1_000)
  })
})

describe('under load', () => {
  /** Each message leaves in a turn of its own, ten in a millisecond. */
  const load = (site: FeedSite, ms: number) => site.paced(10 * ms, 0.1, () => site.publish())

  test('the sequencer sends one order run for each sync', async () => {
    const site = await FeedSite.of({ consumers: 1 }, PEERS)
    site.slowDisks(10)
    await load(site, 30)
    const { order } = await site.census(() => load(site, 100))
    expect(order.packets / 2).toBeLessThan(20)
  })

  test('a message that needs no disk does not wait for that sync', async () => {
    const site = await FeedSite.of({ consumers: 1 }, PEERS)
    const other = await site.client('other')
    site.slowDisks(SLOW_DISK_MS)
    await load(site, 60)
    const calls = []
    for (let i = 0; i < 10; i++) {
      for (let n = 0; n < 50; n++) {
        void site.publish()
        await site.run(0.1)
      }
      calls.push(site.publish({ durable: false }, other))
    }
    expect(longest(await site.until(Promise.all(calls)))).toBeLessThan(PROMPT_MS)
  })

  test('nor does a plain subscriber', async () => {
    const site = await FeedSite.of({ consumers: 1, resumes: false }, PEERS)
    site.slowDisks(SLOW_DISK_MS)
    expect(longestRead(site.consumers[0], await load(site, 100))).toBeLessThan(PROMPT_MS)
  })
})

test("half of the packets of the sequencer's link are lost, and calls stay prompt", { tags: 'slow' }, async () => {
  const site = await FeedSite.of({ consumers: 1 }, PEERS)
  for (const scope of [{ from: site.ranked[0] }, { to: site.ranked[0] }]) site.impair({ loss: 0.5 }, scope)
  const calls = await site.paced(100, 250, () => site.publish())
  expect(calls.filter(({ ms }) => ms > 100).length).toBeLessThan(15)
})

describe('under loss', () => {
  /** The simulated disks take up to 10 ms, and a request for a confirmation leaves after about 15 ms. */
  const LATE_MS = 13

  test.for([
    ['a publish', 10],
    ['a publish', 40],
    ['a map write', 10],
    ['a map write', 40],
  ] as const)('%s every %i ms is rarely late', { tags: 'slow' }, async ([kind, intervalMs]) => {
    const site = await FeedSite.of({}, { ...PEERS, seed: 1 })
    const map = await site.until(ReplicatedMap.open(site.publisher.group, 'stock'))
    const isLate = async () => {
      const atMs = site.nowMs
      await (kind === 'a publish' ? site.publish() : map.set('k', atMs))
      return site.nowMs - atMs > LATE_MS
    }
    site.impair({ loss: 0.05 })
    await site.paced(50, intervalMs, isLate)
    expect((await site.paced(500, intervalMs, isLate)).filter(Boolean).length).toBeLessThan(10)
  })

  test('the rounds get extra frames, and lose them again afterwards', async () => {
    const site = await FeedSite.of({ consumers: 1 }, PEERS)
    const confirmations = async () =>
      (await site.census(() => site.paced(20, 15, () => site.publish()))).confirm.packets
    await site.paced(10, 15, () => site.publish())
    const usual = await confirmations()
    const heal = site.cut('publisher', site.ranked[0])
    const publishing = site.publish()
    await site.run(1)
    heal()
    await site.until(publishing)
    expect(await confirmations()).toBe(2 * usual)
    await site.paced(250, 15, () => site.publish())
    expect(await confirmations()).toBe(usual)
  })
})

test('a lone message is ordered at once, also while the last one waits for the disks', async () => {
  const site = await FeedSite.of({ consumers: 1 }, PEERS)
  site.slowDisks(SLOW_DISK_MS)
  await site.paced(5, 100, () => site.publish())
  const { order } = await site.census(async () => {
    for (let i = 0; i < 3; i++) {
      void site.publish()
      await site.run(2)
    }
  })
  expect(order.packets / 2).toBe(3)
})

test.each(['a publish', 'a publish with `durable: false`', 'a map write'])(
  'a call does not wait for the sync of %s that follows it',
  async second => {
    const site = await FeedSite.of({ consumers: 1 }, PEERS)
    const map = await site.until(ReplicatedMap.open(site.publisher.group, 'stock'))
    const call = (options = {}) => (second === 'a map write' ? map.set('k', site.nowMs) : site.publish(options))
    site.slowDisks(SLOW_DISK_MS)
    await site.paced<unknown>(10, 3 * SLOW_DISK_MS, call)
    const atMs = site.nowMs
    const first = call().then(() => site.nowMs - atMs)
    await site.run(10)
    await site.until<unknown>(call({ durable: second === 'a publish' }))
    expect(await site.until(first)).toBeGreaterThan(SLOW_DISK_MS)
    expect(await first).toBeLessThan(2 * SLOW_DISK_MS)
  },
)

test.each([20, 80])('with syncs of %d ms, the members learn not to ask', async ms => {
  const site = await FeedSite.of({}, PEERS)
  site.slowDisks(ms)
  await site.paced(60, 2 * ms, () => site.publish())
  const { ack, data, nack, repair } = await site.census(() => site.paced(30, 2 * ms, () => site.publish()))
  expect([ack.packets / 30, data.packets / 30, nack, repair]).toEqual([2, 6, undefined, undefined])
})

test("the sequencer's own messages leave no gap at the clients", async () => {
  const site = await FeedSite.of({ consumers: 1 }, PEERS)
  const groups = [...Object.values(site.servers), site.publisher.group, site.consumers[0].group]
  for (const group of groups) group.on('message', () => {})
  await site.paced(5, 20, () => site.publish())
  const send = () => site.sleep(1).then(() => site.servers[site.ranked[0]].send('x'))
  const counts = await site.census(() => site.paced(20, 20, () => Promise.all([site.publish(), send()])))
  expect(counts.repair).toBeUndefined()
})

test('a malformed confirmation is counted, and commits nothing', async () => {
  const site = await FeedSite.of({ consumers: 1 })
  await site.until(site.publish())
  const [{ group }] = site.consumers
  const { engine } = group.channel('any').messaging.context
  const { tag: viewTag, members, packetBytes } = engine.view!
  const frames = [
    [3, { committed: 100 }],
    [0, { committed: 100.5 }],
    [0, { committed: 100, durable: Number.NaN }],
    [0, { committed: 100, runs: [new Uint8Array(40)] }],
  ] as const
  for (const [rank, confirm] of frames) {
    const frame = { groupTag: groupTagFor('orders'), viewTag, rank, packetBytes }
    engine.receive(encodeControl({ confirm } as never, frame)[0], members[rank].endpoint, site.nowMs)
  }
  expect(group.stats().dropped).toMatchObject({ malformed: frames.length })
  const delivered = group.stats().safeDelivered
  site.drop(({ to, control }) => to !== 'consumer-0' && !control)
  void site.publish()
  await site.run(100)
  expect(group.stats().safeDelivered).toBe(delivered)
})

test('a message above the window reaches clients that wait for the disks', { tags: 'slow' }, async () => {
  const site = await FeedSite.of({ consumers: 1 }, PEERS)
  await site.paced(5, 20, () => site.publish())
  const counts = await site.census(() => site.until(site.publish({}, site.publisher, 'x'.repeat(5 << 20))))
  await site.run(100)
  expect(site.consumers[0].readAtMs).toHaveLength(6)
  expect(counts.repair).toBeUndefined()
})

test('five servers need a confirmation before they write, and go on without two', { tags: 'slow' }, async () => {
  const site = await FeedSite.of({ servers: 'abcde', consumers: 1 }, PEERS)
  await site.paced(5, 20, () => site.publish())
  for (const name of site.ranked.slice(1, 3)) site.pause(name, 1_000)
  const calls = await site.paced(20, 20, () => site.publish())
  expect(Math.max(longest(calls), longestRead(site.consumers[0], calls))).toBeLessThan(20)
})
