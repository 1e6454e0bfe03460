import { type Group, type JoinOptions, openGroup } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import type { SimulationOptions } from 'tutti/sim'
import { expect, test } from 'vitest'
import { median } from '../../../bench/harness/figures.js'
import { Simulation } from '../../setup/any-hosts.js'
import { SOAK } from '../../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

/** 100 Mbit/s. */
const LINK = 12_500

/** Its members are not recorded, which would cost more than all else. */
class Lan {
  readonly sim: Simulation
  readonly bytes = new Map<Group, number>()
  exclusions = 0

  constructor(options: SimulationOptions = {}) {
    const links = { bytesPerMs: LINK, queueBytes: 131_072 }
    this.sim = new Simulation({ links, latencyMs: [0.1, 0.1], receiveBufferBytes: 16 << 20, ...options })
  }

  async join(name: string, options: JoinOptions = {}): Promise<Group> {
    const group = await this.sim.start('feed', { ...options, name }, openGroup)
    const count = (_: Uint8Array, __: number, length: number) =>
      void this.bytes.set(group, this.bytesAt(group) + length)
    group.on('batch', batch => batch.forEach(count))
    return group.on('view', () => {}).on('excluded', () => this.exclusions++)
  }

  members(count: number): Promise<Group[]> {
    return this.sim.until(Promise.all(Array.from({ length: count }, (_, i) => this.join(`m${i}`, { expect: count }))))
  }

  bytesAt(group: Group): number {
    return this.bytes.get(group) ?? 0
  }

  /** The share of a link of 100 Mbit/s that `group` delivers in the next `ms`. */
  async goodput(group: Group, ms: number): Promise<number> {
    const before = this.bytesAt(group)
    await this.sim.run(ms)
    return (this.bytesAt(group) - before) / ms / LINK
  }
}

function flood(group: Group, options = {}): void {
  const message = new Uint8Array(4_000)
  const offer = () => {
    while (group.offer(message, options));
  }
  group.on('drain', offer)
  offer()
}

test('a view change does not forget the rate', { tags: 'slow' }, async () => {
  // A new window would need four round trips of this path to fill it.
  const lan = new Lan({ latencyMs: [15, 15] })
  const [a, b, c] = await lan.members(3)
  flood(a)
  await lan.sim.run(600)
  void c.leave()
  await lan.sim.runUntil(() => a.view.members.length === 2)
  await lan.sim.run(20)
  expect(await lan.goodput(b, 90)).toBeGreaterThan(0.8)
})

test("writes and view changes do not wait behind a stream in its sender's interface", async () => {
  const lan = new Lan()
  const { sim } = lan
  const groups = await lan.members(3)
  const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'prices'))))
  const sequencer = groups.find(group => group.self.name === group.view.members[0].name)!
  flood(sequencer)
  await sim.run(200)
  for (const map of maps) await sim.until(map.set('apples', 3), 25)
  void groups.find(group => group !== sequencer)!.leave()
  await sim.runUntil(() => sequencer.view.members.length === 2, 50)
  expect(maps.map(map => map.get('apples'))).toEqual([3, 3, 3])
})

test('reports on safe messages leave most of the link to the messages', { tags: 'slow' }, async () => {
  const lan = new Lan()
  const groups = await lan.members(6)
  flood(groups[1], { order: 'total', safe: true })
  await lan.sim.run(150)
  expect(await lan.goodput(groups[5], 200)).toBeGreaterThan(0.8)
})

test('senders that begin one after another share the link evenly, and keep its queue short', {
  tags: 'slow',
}, async () => {
  const lan = new Lan({ links: { bytesPerMs: LINK, queueBytes: 1_048_576 } })
  const groups = await lan.members(4)
  const senders = groups.slice(0, 3)
  await lan.sim.run(1_000)
  for (const group of senders) {
    flood(group)
    await lan.sim.run(200)
  }
  const before = senders.map(group => group.stats().messagesOut)
  await lan.sim.run(400)
  const sent = senders.map((group, i) => group.stats().messagesOut - before[i])
  expect(Math.max(...sent) / Math.min(...sent)).toBeLessThan(2)
  expect(Math.max(...senders.map(group => group.stats().roundTripMs!))).toBeLessThan(10)
})

test('one NACK serves a large group when the port of a busy sender loses packets', { tags: 'slow' }, async () => {
  const lan = new Lan()
  const groups = await lan.members(16)
  flood(groups[3])
  await lan.sim.run(100)
  const total = (counter: 'nacksSent' | 'repairsSent') => groups.reduce((sum, each) => sum + each.stats()[counter], 0)
  // Now and then all members draw the same wait, so it takes many losses to see the mean.
  const losses = 15
  for (let i = 0; i < losses; i++) {
    const end = lan.sim.impair({ loss: 1 }, { from: 'm3' })
    await lan.sim.run(1.5)
    end()
    await lan.sim.run(25)
  }
  expect(total('repairsSent')).toBeGreaterThan(10)
  expect(total('nacksSent') / losses).toBeLessThan(groups.length / 3)
})

test('a member that was deaf for a while is not buried under its repairs', { tags: 'slow' }, async () => {
  // The drops depend on the moment at which the member hears again. Their median is 20, and a tenth exceed 150.
  const drops = []
  for (const startMs of [500, 550, 600, 650, 700]) {
    const lan = new Lan({ links: { bytesPerMs: LINK, queueBytes: 32_768 } })
    const [a, , c] = await lan.members(3)
    lan.sim.shape({ bytesPerMs: LINK / 10 }, 'm2')
    flood(a)
    await lan.sim.run(startMs)
    const end = lan.sim.impair({ bytesMax: 1_000 }, { to: 'm2' })
    await lan.sim.run(300)
    end()
    const { portDrops } = lan.sim.traffic
    expect(await lan.goodput(c, 1_500)).toBeGreaterThan(0.07)
    drops.push(lan.sim.traffic.portDrops - portDrops)
    expect(lan.exclusions).toBe(0)
  }
  expect(median(drops)).toBeLessThan(100)
})

test('a map reaches a joiner behind a port ten times slower, while the others keep writing', {
  tags: 'slow',
}, async () => {
  const megabytes = SOAK ? 100 : 4
  const lan = new Lan()
  const { sim } = lan
  const groups = await lan.members(3)
  const maps = await sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'files'))))
  for (let i = 0; i < 10 * megabytes; i++) await sim.until(maps[0].set(`file ${i}`, new Uint8Array(100_000)))
  sim.shape({ bytesPerMs: LINK / 10 }, 'late')
  const opening = lan.join('late').then(group => ReplicatedMap.open(group, 'files'))
  let [isOpen, writes, longestMs] = [false, 0, 0]
  const writers = maps.map(async (map, writer) => {
    for (; !isOpen; await sim.sleep(20)) {
      const startMs = sim.nowMs
      await map.set(`writer ${writer}`, 'x'.repeat(500))
      longestMs = Math.max(longestMs, sim.nowMs - startMs)
      writes++
    }
  })
  // The port carries 1.25 MB a second.
  const late = await sim.until(opening, 500 + 1_100 * megabytes)
  isOpen = true
  await sim.until(Promise.all(writers))
  expect(late.size).toBe(10 * megabytes + maps.length)
  expect(writes).toBeGreaterThan(50 * megabytes)
  expect(longestMs).toBeLessThan(200)
  expect(lan.exclusions).toBe(0)
})
