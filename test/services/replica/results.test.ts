import { describe, expect, test } from 'vitest'
import { allowWarnings } from '../../warnings/warnings.js'
import { LOGS, SHOP, servers } from './shop.js'

describe('reply', { tags: 'slow' }, () => {
  test('gives each caller the value as it was at that call', async () => {
    const { sim, startAll } = servers()
    const [a] = await startAll(SHOP)
    const results = await sim.until(Promise.all([a.send(1), a.send(1), a.send(99), a.send(1, { safe: false })]))
    expect(results).toEqual([{ free: 99 }, { free: 98 }, { error: 'sold out' }, undefined])
  })

  test('with a value that is not data fails the call, but not apply', async () => {
    const { sim, startAll } = servers()
    const copies = await startAll({ initial: () => 0, apply: (sum, n, { reply }) => reply({ f() {} }) ?? sum + n })
    await expect(sim.until(copies[0].send(2))).rejects.toThrow(/was applied.*cannot encode f: a function/)
    await sim.run(100)
    expect(copies.map(({ state }) => state)).toEqual([2, 2, 2])
  })

  test('throws after apply has returned, and is no part of a stored origin', async () => {
    const { sim, startAll } = servers()
    const [a] = await startAll({ initial: () => [], apply: (list, _, origin) => [...list, { ...origin }] })
    const origins = []
    a.on('change', (_, origin) => origins.push(origin))
    expect(await sim.until(a.send(1))).toBeUndefined()
    expect(() => origins[0].reply(1)).toThrow('before `apply` returns')
    expect(Object.keys(a.state[0])).toEqual(['from', 'index', 'token', 'version'])
  })
})

describe.each([{}, LOGS])('a change with an id (%j)', options => {
  test('is applied once, whoever sends it and whatever it says, also at a joiner', { tags: 'slow' }, async () => {
    const { sim, start, startAll } = servers(options)
    const [a, b] = await startAll(SHOP)
    const changes = []
    b.on('change', change => changes.push(change))
    await sim.until(a.send(2, { id: 7 }))
    const d = await start('d', SHOP)
    const results = await sim.until(
      Promise.all([b.send(5, { id: '7' }), d.send(6, { id: 7n }), d.send(1, { id: null })]),
    )
    await sim.run(100)
    expect([results, changes]).toEqual([
      [{ free: 98 }, { free: 98 }, { free: 97 }],
      [2, 1],
    ])
  })

  /** c sends a change and is excluded. If `isHeard`, the others apply it. */
  async function interrupted(isHeard: boolean, machine = SHOP, extra = {}) {
    const world = servers(options)
    const { sim, groups } = world
    const [a, , c] = await world.startAll(machine)
    await sim.run(500)
    if (isHeard) for (const from of 'ab') sim.cut(from, 'c')
    else sim.partition(['c'])
    const sent = c.send(2, { id: 'x', ...extra }).catch(({ code }) => code)
    await sim.run(20)
    sim.partition(['c'])
    await sim.runUntil(() => groups.a.view.members.length === 2)
    await sim.run(1_000)
    const heal = () => {
      sim.heal()
      return sim.until(sent)
    }
    return { ...world, a, c, heal }
  }

  test.each([true, false])(
    'is repeated after an exclusion (the others have it: %s)',
    { tags: 'slow' },
    async isHeard => {
      const { sim, a, c, heal } = await interrupted(isHeard)
      await sim.until(a.send(10))
      expect(await heal()).toEqual({ free: isHeard ? 98 : 88 })
      expect(c.state).toEqual({ free: 88 })
    },
  )

  test('is not repeated if its result may be forgotten', async () => {
    const { sim, a, c, heal } = await interrupted(true, { ...SHOP, resultsMax: 2 })
    for (const id of 'yz') await sim.until(a.send(10, { id }))
    expect(await heal()).toBe('ERR_TUTTI_FATE_UNKNOWN')
    expect(c.state).toEqual({ free: 78 })
  })

  test('is not repeated after an abort', { tags: 'slow' }, async () => {
    const stop = new AbortController()
    const { sim, a, heal } = await interrupted(false, SHOP, { signal: stop.signal })
    stop.abort()
    expect(await heal()).toBe('ERR_TUTTI_ABORTED')
    await sim.run(3_000)
    expect(a.state).toEqual({ free: 100 })
  })
})

test.each([false, true])(
  'results survive a power cut (checkpoint: %s), beside a custom snapshot',
  { tags: 'slow' },
  async isSaved => {
    const { sim, startAll, cutPower, checkpoint } = servers(LOGS)
    const machine = { ...SHOP, snapshot: ({ free }) => [Uint8Array.of(free)], restore: ([[free]]) => ({ free }) }
    await sim.until((await startAll(machine))[0].send(2, { id: 'x' }))
    if (isSaved) await checkpoint()
    cutPower()
    const [, b] = await startAll(machine)
    expect([await sim.until(b.send(2, { id: 'x' })), b.state]).toEqual([{ free: 98 }, { free: 98 }])
  },
)

test('a change that a restart from logs has removed is repeated', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  const { sim, start, startAll, cutPower } = servers(LOGS)
  const [, , c] = await startAll(SHOP)
  await sim.run(500)
  for (const name of 'ab') sim.disk(name, LOGS.log.dir).stalling = 'write'
  const sent = c.send(2, { id: 'x' })
  await sim.run(50)
  sim.partition(['c'])
  cutPower('ab')
  const [a] = await Promise.all([...'ab'].map(name => start(name, SHOP)))
  expect(await sim.until(a.send(10))).toEqual({ free: 90 })
  sim.heal()
  expect(await sim.until(sent)).toEqual({ free: 88 })
})

test("all members forget the same results: the sender's resultsMax counts", async () => {
  const { sim, start } = servers()
  const [a, b, c] = await Promise.all([2, 50, 1].map((resultsMax, i) => start('abc'[i], { ...SHOP, resultsMax })))
  for (const id of 'xyz') await sim.until(a.send(1, { id }))
  expect([await sim.until(c.send(1, { id: 'y' })), await sim.until(b.send(1, { id: 'x' }))]).toEqual([
    { free: 98 },
    { free: 96 },
  ])
  await sim.run(100)
  expect(sim.check()).toEqual([])
})

test('bad options are refused', { tags: 'slow' }, async () => {
  const { startAll, groups } = servers()
  const [a] = await startAll(SHOP)
  for (const id of ['', 'x'.repeat(257), {}, ['x'], 1.5, true])
    await expect(a.send(1, { id })).rejects.toThrow('id must be')
  await expect(a.send(1, { id: 'x', safe: false })).rejects.toThrow('safe: false')
  for (const resultsMax of [0, '5', Infinity])
    await expect(groups.a.replicate('other', { ...SHOP, resultsMax })).rejects.toThrow('resultsMax')
  await expect(groups.a.replicate('other', { ...SHOP, async apply() {} })).rejects.toThrow('not async')
})
