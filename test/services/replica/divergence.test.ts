import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { verificationReport } from '../../../src/cli/verify.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { BOOK, LOGS, SHOP, servers } from './shop.js'

const shopWith = free => ({ ...SHOP, initial: () => ({ free }) })

class Seat {
  isFree = true
}

test.each(['transfer', 'checkpoint'])('a %s keeps shared references', { tags: 'slow' }, async way => {
  const { sim, start, startAll, checkpoint, cutPower, reports } = servers(LOGS)
  await sim.until((await startAll(BOOK))[0].send('first'))
  if (way === 'checkpoint') await checkpoint().then(() => cutPower())
  const book = way === 'checkpoint' ? (await startAll(BOOK))[0] : await start('d', BOOK)
  await sim.until(book.send(7))
  expect([book.state.byId.get('first'), reports]).toEqual([{ left: 3 }, []])
})

test('a snapshot warns once of a class instance from a later change, with its path', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_LOSSY_SNAPSHOT')
  const { sim, startAll, start, reports } = servers()
  const machine = {
    initial: () => ({ rows: [] }),
    apply: ({ rows }, isLast) => void (isLast && rows.push({ seat: new Seat() })),
  }
  const [a] = await startAll(machine)
  await sim.until(Promise.all(Array.from({ length: 101 }, (_, i) => a.send(i === 100))))
  await start('d', machine)
  expect(reports).toEqual([expect.stringMatching(/^TUTTI_LOSSY_SNAPSHOT.*state.rows\[0\].seat is an instance of Seat/)])
})

test('a replay gives apply the same origin as the delivery', { tags: 'slow' }, async () => {
  const { sim, startAll, cutPower } = servers(LOGS)
  const machine = { initial: () => null, apply: (_state, _change, origin) => origin }
  const [a] = await startAll(machine)
  await sim.until(a.send(1))
  cutPower()
  expect((await startAll(machine))[0].state).toEqual(a.state)
})

describe('with logs, the initial state', () => {
  test('is the same at members that open it together, and counts as no change', async () => {
    const { sim, join, open, groups } = servers(LOGS)
    await Promise.all([...'abc'].map(name => join(name)))
    const copies = await Promise.all([...'abc'].map((name, i) => open(name, shopWith(i))))
    expect(new Set(copies.map(({ state }) => state.free)).size).toBe(1)
    expect(await sim.until(groups.a.states())).toMatchObject([{ name: 'shop', version: 0 }])
  })

  test('outlives a changed default, until the state is dropped', { tags: 'slow' }, async () => {
    const { sim, startAll, cutPower, groups, open } = servers(LOGS)
    await sim.until((await startAll(shopWith(10)))[0].send(8))
    cutPower()
    const copies = await startAll(shopWith(5))
    expect(copies[0].state).toEqual({ free: 2 })
    for (const copy of copies) copy.close()
    await sim.run(100)
    await sim.until(groups.a.dropState('shop'))
    await sim.until((await open('a', shopWith(5))).send(1))
    cutPower()
    expect((await startAll(shopWith(50)))[0].state).toEqual({ free: 4 })
  })

  test('is in the checkpoints of members that do not have it open', { tags: 'slow' }, async () => {
    const { sim, startAll, cutPower, checkpoint, groups, reports } = servers(LOGS)
    for (const copy of await startAll(shopWith(10))) copy.close()
    for (let round = 0; round < 2; round++) await sim.until(groups.a.states()).then(() => checkpoint())
    cutPower()
    expect([(await startAll(shopWith(5)))[0].state, reports]).toEqual([{ free: 10 }, []])
  })
})

test('a checkpoint borrows a state that only another server has open', { tags: 'slow' }, async () => {
  const { sim, join, open, cutPower, checkpoint, reports } = servers(LOGS)
  await Promise.all([...'abc'].map(name => join(name)))
  const a = await open('a', SHOP)
  for (const id of 'xyz') {
    await sim.until(a.send(1, { id }))
    // The others may learn a little later that the change is durable.
    await sim.run(100)
    await checkpoint('bc')
  }
  expect(reports).toEqual([])
  cutPower()
  await Promise.all([...'bc'].map(name => join(name)))
  const b = await open('b', { ...SHOP, apply: () => expect.unreachable('the checkpoint has every change') })
  expect([b.state, await sim.until(b.send(1, { id: 'y' }))]).toEqual([{ free: 97 }, { free: 98 }])
})

describe('apply', () => {
  async function applying(apply) {
    const { sim, start, reports } = servers({ servers: 1 })
    const shop = await start('a', { ...SHOP, apply })
    await sim.until(shop.send(1)).catch(({ code }) => reports.push(code))
    await sim.run(10)
    return [shop.state, ...reports]
  }

  test('that returns a promise is an error, and keeps the state', async () => {
    expect(await applying(() => Promise.resolve())).toEqual([
      { free: 100 },
      expect.stringContaining('a promise'),
      'ERR_TUTTI_LISTENER',
    ])
  })

  test.each([
    ['a number', state => (state.free -= 1)],
    ['a boolean', state => state.free-- > 0],
    ['a string', state => `${state.free--}`],
    ['an array', state => [state.free--]],
    ['a Map', state => new Map().set(1, state.free--)],
    ['a Set', state => new Set().add(state.free--)],
  ])('that returns %s for an object is an error, and keeps the state', async (kind, apply) => {
    const report = expect.stringMatching(`^ERR_TUTTI_LISTENER.*returned ${kind}.*braces`)
    expect(await applying(apply)).toEqual([{ free: 99 }, report, 'ERR_TUTTI_LISTENER'])
  })

  test.each([null, { free: 1 }])('may replace an object by %o', async next => {
    expect(await applying(() => next)).toEqual([next])
  })

  test('that returns a number keeps the state in a replay too', async () => {
    allowWarnings('TUTTI_BAD_CHANGE')
    const { sim, start, cutPower } = servers({ ...LOGS, servers: 1 })
    const machine = { initial: () => [], apply: (orders, order) => orders.push(order) }
    await expect(sim.until((await start('a', machine)).send('figs'))).rejects.toThrow('returned a number')
    cutPower('a')
    expect((await start('a', machine)).state).toEqual(['figs'])
  })

  test('that throws is named, with its state', async () => {
    const [, report] = await applying(() => expect.fail('sold out'))
    expect(report).toMatch(/^ERR_TUTTI_LISTENER `apply` of the replicated state shop failed: sold out/)
  })
})

describe('copies that differ', { tags: 'slow' }, () => {
  let calls = 0
  const UNSTEADY = { initial: () => ({ draws: [] }), apply: ({ draws }) => void draws.push(++calls) }

  async function changed(machine) {
    const world = servers()
    const [a] = await world.startAll(machine)
    await world.sim.until(a.send(1, { id: 'x' })).catch(error => expect(error.message).toContain('Seat'))
    await world.sim.run(100)
    const scope = { states: [], seats: [], missingServers: 0 }
    const verify = async () =>
      verificationReport(await world.sim.until(world.groups.b.internals.verifyStates()), scope, false)
    return { ...world, a, verify }
  }

  test('are found by sim.check and by their digests', async () => {
    const { sim, verify } = await changed(UNSTEADY)
    const violation = { checker: 'deterministic-apply', what: expect.stringContaining('state.draws[0] is') }
    expect(sim.check()).toMatchObject([violation, violation])
    expect(await verify()).toMatchObject({ hasPassed: false })
  })

  test('only in their results are found by their digests', async () => {
    const { verify } = await changed({ ...SHOP, apply: (_state, _change, { reply }) => reply(++calls) })
    expect(await verify()).toMatchObject({ hasPassed: false })
  })

  test.each([
    ['state.free is 100 instead of 99', { ...SHOP, snapshot: () => [Uint8Array.of(0)], restore: SHOP.initial }],
    ['state.seat is an instance of Seat', { ...SHOP, apply: () => ({ seat: new Seat() }) }],
  ])('from their snapshots are found by sim.check: %s', async (why, machine) => {
    const { sim } = await changed(machine)
    expect(sim.check()[0]).toMatchObject({ checker: 'faithful-snapshot', what: expect.stringContaining(why) })
  })

  test('only in their timers or in which constants they share are equal, also under writes', async () => {
    const constant = { tags: [] }
    const machine = { initial: () => [], apply: list => void list.push({ constant, list }) }
    const { sim, a, start, groups, verify } = await changed(machine)
    await start('d', machine)
    const [map] = await sim.until(Promise.all([...'ad'].map(name => ReplicatedMap.open(groups[name], 'prices'))))
    await sim.until(map.set('k', 1, { ttl: 60_000 }))
    for (let i = 0; i < 20; i++) sim.at(sim.nowMs + i / 4, () => void a.send(1))
    const { hasPassed, lines } = await verify()
    expect([hasPassed, lines.filter(line => /^(shop|map prices) /.test(line)).length]).toEqual([true, 8])
    await sim.run(100)
    expect(sim.check()).toEqual([])
  })
})

test('sync is no change, so an empty map still yields to a returning copy', async () => {
  const { sim, join, groups, cutPower } = servers({ quorumMin: 2 })
  const open = name => join(name).then(group => sim.until(ReplicatedMap.open(group, 'sessions')))
  const [a, , c] = await Promise.all([...'abc'].map(open))
  await sim.until(a.set('ann', 1))
  sim.partition(['c'])
  cutPower('ab')
  const [restarted] = await Promise.all([...'ab'].map(open))
  await sim.until(restarted.sync())
  sim.heal()
  await sim.runUntil(() => groups.a.view.members.length === 3)
  await sim.run(1_000)
  expect([restarted.size, c.size]).toEqual([1, 1])
})
