import type { JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { type ExportStream, exportTo } from 'tutti/export'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { shards } from 'tutti/shards'
import { expect, test } from 'vitest'
import { removeMember } from '../../../src/cli/operator/removal.js'
import { loadRelease } from '../../../src/sim/release.js'
import { buildRelease, hasRelease } from '../../compat/release.js'
import { votersIn } from '../../setup/logged-world.js'
import { SERVER, ServedWorld, WITNESS } from '../../setup/served-world.js'
import { casesInCi } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'

const COUNTER = { initial: () => 0, apply: (count: number) => count + 1 }
const REFUSAL = { code: 'ERR_TUTTI_UNSUPPORTED', message: expect.stringContaining('application code at a server') }

test('witnesses found a group only once they fill all seats', { tags: 'slow' }, async () => {
  const world = new ServedWorld()
  const early = [world.serve('ab'), world.client('x')]
  await world.run(4_000)
  expect(world.waits.a.remedy).toContain('needs all 3 servers')
  const [c] = await world.serve('c')
  await Promise.all(early)
  expect(votersIn(c)).toEqual(['a', 'b', 'c'])
})

test('a client that waits for slow servers to open a map names them', async () => {
  const world = new ServedWorld()
  await world.serve('abc', { failureTimeoutMs: 10_000 })
  const { group } = await world.client('x')
  await world.until(ReplicatedMap.open(group, 'stock'))
  for (const name of 'abc') world.pause(name, 3_000)
  await world.until(ReplicatedMap.open(group, 'orders'))
  expect(world.waits.x.members.toSorted()).toEqual(['a', 'b', 'c'])
  expect(world.waits.x.remedy).toContain('map orders has not been opened yet at')
})

test('an ordinary server that starts last is the founder', async () => {
  const world = new ServedWorld()
  const early = world.serve('ab')
  await world.run(4_000)
  const { group } = await world.spawn('c', SERVER)
  await early
  expect(group.view.members[0].name).toBe('c')
})

test('maps, run-once keys and retained values outlive all clients, checkpoints and a power cut', {
  tags: 'slow',
}, async () => {
  const world = new ServedWorld()
  await world.serve()
  const x = await world.client('x')
  const map = await world.openMap(x)
  await world.until(lock(x.group, 'stock', () => map.set('pears', 7)))
  await world.until(map.set('offer', 1, { ttl: 3_000 }))
  expect(await world.until(runOnce(x.group, 'invoice'))).toBe(true)
  await world.until(new TopicBus(x.group).publish('price', 12, { retain: true }))
  expect(await world.trims(x, 'abc')).toEqual([true, true, true])
  await world.until(x.group.leave())
  await world.run(3_500)
  world.cutPower('a', 'b', 'c')

  await world.serve('bc')
  const y = await world.client('y')
  expect([...(await world.openMap(y))]).toEqual([['pears', 7]])
  expect(await world.until(runOnce(y.group, 'invoice'))).toBe(false)
  const prices = new TopicBus(y.group).subscribe('price')[Symbol.asyncIterator]()
  expect((await world.until(prices.next())).value.data).toBe(12)
  expect(await world.trims(y, 'bc')).toEqual([true, true])
  expect(world.warnings).toEqual([])
})

test('a leader and shards stay while the servers restart, and move when their client crashes', {
  tags: 'slow',
}, async () => {
  const world = new ServedWorld()
  const servers = await world.serve()
  const leases: { name: string; signal: AbortSignal }[] = []
  const holders = () => leases.flatMap(({ name, signal }) => (signal.aborted ? [] : name)).join('')
  for (const name of 'xy') {
    const { group } = await world.client(name)
    void leader(group, 'mailer', ({ signal }) => leases.push({ name, signal }))
    void shards(group, 'jobs', 2, (_, { signal }) => leases.push({ name, signal }))
    await world.run(2_500)
  }
  const { length } = leases
  for (const { group } of servers) await world.until(group.leave()).then(() => world.serve(group.self.name))
  expect([holders(), leases.length]).toEqual(['xxy', length])
  world.crash('x')
  await world.run(3_000)
  expect(holders()).toMatch(/yyy$/)
})

test('plain messages stay while an ordinary server has a seat, even an absent one', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_LOG_LARGE')
  const world = new ServedWorld()
  const [c] = await Promise.all([world.spawn('c', SERVER), world.serve('ab')])
  const x = await world.client('x')
  await world.until(c.group.leave())
  expect(await world.trims(x, 'ab')).toEqual([false, false])
  const back = await world.spawn('c', SERVER)
  await world.run(500)
  expect(back.texts).toHaveLength(60)
})

test('once witnesses have all seats, they discard the state that the messages have outdated', {
  tags: 'slow',
}, async () => {
  const world = new ServedWorld()
  const [c] = await Promise.all([world.spawn('c', SERVER), world.serve('ab')])
  const x = await world.client('x')
  for (let i = 0; i < 50; i++) await world.confirm(x, `early ${i}`.padEnd(200))
  await world.until(c.group.leave())
  await world.serve('d')
  expect(await world.trims(x, 'abd')).toEqual([true, true, true])
  const { texts } = await world.spawn('e', SERVER)
  await world.run(500)
  expect(c.texts).toHaveLength(50)
  expect(texts).not.toContain(c.texts[0])
})

test('a custom state and an export are refused at once, also while a server is absent', async () => {
  allowWarnings('TUTTI_EXPORT_FAILED')
  const world = new ServedWorld()
  const [a] = await world.serve()
  await world.until(a.group.leave())
  const { group } = await world.client('x')
  await expect(world.until(group.replicate('visits', COUNTER), 1)).rejects.toMatchObject(REFUSAL)
  const { ready } = exportTo(group, { name: 'audit' } as ExportStream).on('error', () => {})
  await expect(world.until(ready, 1)).rejects.toMatchObject(REFUSAL)
})

test('an operator can remove one server of three, but not a second', { tags: 'slow' }, async () => {
  allowWarnings('ERR_TUTTI_REMOVED')
  const world = new ServedWorld()
  await world.serve()
  await world.client('x')
  const operator = await world.operator()
  expect(await world.until(removeMember(operator, 'a', 10_000))).toEqual({ removed: 'a', how: 'left' })
  await expect(world.until(removeMember(operator, 'b', 10_000))).rejects.toThrow('could not write without b')
})

test.runIf(hasRelease()).each(casesInCi([1, 2, 3], [0]))(
  'witnesses and a client of the previous release take part (seed %i)',
  { tags: 'slow' },
  async seed => {
    const world = new ServedWorld({ seed, loss: 0.02 })
    const { openGroup, ReplicatedMap } = await loadRelease(buildRelease())
    const startOld = async (name: string, options: JoinOptions) =>
      (await world.start('orders', world.optionsOf(name, options), openGroup)).on('message', () => {})
    const starts = [startOld('old', { voter: false }), startOld('a', WITNESS), startOld('b', WITNESS)]
    await world.serve('c')
    const [old, ...witnesses] = await world.until(Promise.all(starts))
    const map = await world.until(ReplicatedMap.open<number>(old, 'stock'))
    const x = await world.client('x')
    for (const witness of witnesses) {
      await world.until(witness.leave())
      await world.until(map.increment('pears', 1))
      await world.serve(witness.self.name)
    }
    expect(await world.trims(x, 'abc')).toEqual([true, true, true])
    await world.until(old.leave())
    await world.run(2_000)
    world.crash('a')
    expect(await world.trims(x, 'bc')).toEqual([true, true])
    expect((await world.openMap(x)).get('pears')).toBe(2)
  },
)

test('a custom state closes when the last ordinary server is replaced, and does not pin the logs', {
  tags: 'slow',
}, async () => {
  allowWarnings('ERR_TUTTI_UNSUPPORTED')
  const world = new ServedWorld()
  const [c] = await Promise.all([world.spawn('c', SERVER), world.serve('ab')])
  const x = await world.client('x')
  const [, visits] = await world.until(Promise.all([c, x].map(({ group }) => group.replicate('visits', COUNTER))))
  await world.until(visits.send(null))
  await world.until(c.group.leave())
  await world.serve('d')
  await expect(world.until(visits.send(null))).rejects.toMatchObject(REFUSAL)
  expect(await world.until(lock(x.group, 'stock', () => 'held'))).toBe('held')
  expect(await world.trims(x, 'abd')).toEqual([true, true, true])
})

test('the servers remove expired entries while no client is there', async () => {
  const world = new ServedWorld()
  const servers = await world.serve()
  const x = await world.client('x')
  await world.until((await world.openMap(x)).set('k'.repeat(900), 1, { ttl: 2_000 }))
  await world.until(x.group.leave())
  const holdsEntry = async ({ group }) => (await group.states()).some(({ bytes }) => bytes > 900)
  const sizes = () => world.until(Promise.all(servers.map(holdsEntry)))
  expect(await sizes()).toEqual([true, true, true])
  await world.run(4_000)
  expect(await sizes()).toEqual([false, false, false])
})

test('a client of embedded servers says why it waits for a map that none of them has open', async () => {
  const world = new ServedWorld()
  const [a] = await Promise.all([...'abc'].map(name => world.spawn(name, SERVER)))
  const opening = ReplicatedMap.open((await world.client('x')).group, 'stock')
  await world.run(5_000)
  expect(world.waits.x.remedy).toContain('Open it at a member with a log')
  await world.openMap(a)
  expect((await world.until(opening)).size).toBe(0)
})
