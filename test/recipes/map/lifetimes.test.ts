import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../../setup/any-hosts.js'
import { follow, mapWorld } from '../../setup/maps.js'

const LOGS = { log: { dir: 'log' } }
const DEPLOYMENTS = [
  ['without logs', {}],
  ['with logs', LOGS],
] as const

describe('an entry with a ttl', () => {
  test('expires at all members, on time', { tags: 'slow' }, async () => {
    const { sim, a, b, c } = await mapWorld()
    const events = follow(c.map.watch())
    const changes: unknown[] = []
    b.map.on('change', (key, value) => changes.push([key, value]))
    const calledMs = sim.nowMs
    await sim.until(Promise.all([b.map.set('set', 1, { ttl: 500 }), b.map.add('add', 2, { ttl: 2_500 })]))
    await sim.run(10)
    for (const [key, ttl] of [
      ['set', 500],
      ['add', 2_500],
    ] as const) {
      await sim.runUntil(() => [a, b, c].some(({ map }) => !map.has(key)))
      expect(sim.nowMs - calledMs).toBeGreaterThanOrEqual(ttl)
      await sim.runUntil(() => [a, b, c].every(({ map }) => !map.has(key)))
      expect(sim.nowMs - calledMs).toBeLessThan(ttl + 30)
    }
    await sim.run(1)
    expect(events).toEqual(['set set >1 write', 'set add >2 write', 'delete set 1> expired', 'delete add 2> expired'])
    expect(changes.slice(2)).toEqual([
      ['set', undefined],
      ['add', undefined],
    ])
  })

  test('keeps its time through increment and update, and loses it through set', async () => {
    const { sim, a, b } = await mapWorld<number>()
    await sim.until(Promise.all(['increment', 'update', 'renew', 'set'].map(key => a.map.set(key, 1, { ttl: 1_000 }))))
    await sim.run(600)
    await sim.until(
      Promise.all([
        b.map.increment('increment'),
        b.map.update('update', () => 2),
        b.map.update('renew', () => 2, { ttl: 1_000 }),
        b.map.set('set', 2),
      ]),
    )
    await sim.run(500)
    expect([...a.map.keys()]).toEqual(['renew', 'set'])
    await sim.run(600)
    expect([...a.map.keys()]).toEqual(['set'])
  })

  test('survives an expiry that its renewal has overtaken', { tags: 'slow' }, async () => {
    const { sim, a, b } = await mapWorld<number>()
    const keys = Array.from({ length: 60 }, (_, i) => `${i}`)
    const startMs = sim.nowMs
    await sim.until(Promise.all(keys.map(key => a.map.set(key, 0, { ttl: 200 }))))
    for (const [i, key] of keys.entries()) sim.at(startMs + 198 + i / 8, () => void b.map.set(key, 1, { ttl: 5_000 }))
    await sim.run(1_000)
    expect([...a.map.values()]).toEqual(keys.map(() => 1))
  })

  test.each(DEPLOYMENTS)(
    'keeps its time when all members that saw the write are replaced, %s',
    { tags: 'slow' },
    async (_, options) => {
      const { sim, start, a, b, c } = await mapWorld(options)
      const endMs = sim.nowMs + 5_000
      await sim.until(a.map.set('k', 1, { ttl: 5_000 }))
      await sim.run(2_000)
      const d = await start('d')
      for (const { group } of [a, b, c]) await sim.until(group.leave())
      await sim.runUntil(() => !d.map.has('k'))
      expect(sim.nowMs - endMs).toBeGreaterThanOrEqual(0)
      expect(sim.nowMs - endMs).toBeLessThan(50)
    },
  )

  test('is timed by a witness, and is gone before the map opens again', { tags: 'slow' }, async () => {
    const { sim, start, a, b, c } = await mapWorld()
    await sim.join('orders', { name: 'w', witness: true })
    await sim.until(Promise.all([a.map.set('short', 1, { ttl: 1_000 }), a.map.set('long', 1, { ttl: 3_000 })]))
    await sim.run(100)
    for (const { map } of [a, b, c]) map.close()
    await sim.run(1_900)
    const d = await start('d')
    expect([...d.map.keys()]).toEqual(['long'])
    await sim.run(1_100)
    expect(d.map.size).toBe(0)
  })

  test.each([false, true])('runs out during a full shutdown (checkpoint: %s)', async hasCheckpoint => {
    const { sim, start, a, b, c } = await mapWorld(LOGS)
    const endMs = sim.nowMs + 20_000
    await sim.until(Promise.all([a.map.set('short', 1, { ttl: 3_000 }), a.map.set('long', 1, { ttl: 20_000 })]))
    for (const { group } of [c, b]) await sim.until(group.leave())
    if (hasCheckpoint) await sim.until(a.group.checkpoint())
    sim.crash('a')
    await sim.run(10_000)
    const { map } = await start('a')
    expect([...map.keys()]).toEqual(['long'])
    await sim.runUntil(() => map.size === 0)
    expect(sim.nowMs - endMs).toBeGreaterThanOrEqual(0)
    expect(sim.nowMs - endMs).toBeLessThan(50)
  })

  test('is gone when the map opens after a restart of all servers, before they have a lease', {
    tags: 'slow',
  }, async () => {
    const sim = new Simulation({ seed: 1 })
    const start = () =>
      [...'abc'].map(name => ReplicatedMap.open(sim.join('orders', { name, servers: 3, ...LOGS }), 'data'))
    const [map] = await sim.until(Promise.all(start()))
    await sim.until(map.set('k', 1, { ttl: 3_000 }))
    for (const name of 'abc') sim.crash(name)
    await sim.run(60_000)
    expect(await sim.until(Promise.all(start().map(async opening => (await opening).size)))).toEqual([0, 0, 0])
  })

  test('is created by increment, which leaves the lifetime of an existing entry alone', async () => {
    const { sim, a, b, c } = await mapWorld<number>()
    await sim.until(Promise.all([a.map.set('plain', 1), a.map.increment('window', 1, { ttl: 1_000 })]))
    await sim.run(600)
    const calls = ['plain', 'window', 'own'].map(key => c.map.increment(key, 1, { ttl: 1_000, ephemeral: true }))
    expect(await sim.until(Promise.all(calls))).toEqual([2, 2, 1])
    await sim.until(c.group.leave())
    await sim.run(100)
    expect([...b.map.keys()]).toEqual(['plain', 'window'])
    await sim.run(400)
    expect([...b.map.keys()]).toEqual(['plain'])
  })

  test('expires with thousands of others, although messages are small', { tags: 'slow' }, async () => {
    const { sim, a, c } = await mapWorld({ limits: { messageBytesMax: 4_096 } })
    await sim.until(Promise.all(Array.from({ length: 2_000 }, (_, i) => a.map.set(`${i}`, i, { ttl: 300 }))))
    sim.pause('a', 400)
    await sim.run(600)
    expect(c.map.size).toBe(0)
  })
})

describe.each(DEPLOYMENTS)('an ephemeral entry, %s,', { tags: 'slow' }, (_, options) => {
  test('goes at the place of the view that removes its owner', async () => {
    const { sim, start, a, b, c } = await mapWorld(options)
    const [events, seen] = [follow(a.map.watch()), [] as string[]]
    await sim.until(Promise.all([b, c].map(({ map, group }) => map.set(group.self.name, 1, { ephemeral: true }))))
    await sim.until(a.map.update('c', () => 2))
    const d = await start('d')
    for (const { group, map } of [a, d])
      group.on(
        'view',
        (_, { left }) => left.length > 0 && queueMicrotask(() => seen.push([...map.keys()].sort().join())),
      )
    d.map.on('change', (key, value, from) => seen.push(`${key} ${value} ${from.name}`))
    await sim.until(b.group.leave())
    await sim.run(100)
    sim.crash('c')
    await sim.run(3_000)
    expect(events.slice(3)).toEqual(['delete b 1> left', 'delete c 2> left'])
    expect(seen.sort()).toEqual(['', '', 'b undefined b', 'c', 'c', 'c undefined c'])
  })

  test('returns after an exclusion, unless it was taken, deleted or has run out', async () => {
    const { sim, exclude, a, c } = await mapWorld<number>(options)
    for (const key of ['back', 'count', 'taken', 'deleted']) await sim.until(c.map.set(key, 1, { ephemeral: true }))
    await sim.until(c.map.set('short', 1, { ephemeral: true, ttl: 500 }))
    await sim.until(c.map.set('long', 1, { ephemeral: true, ttl: 20_000 }))
    const endMs = sim.nowMs + 20_000
    const back = await exclude('c')
    expect(a.map.size).toBe(0)
    await sim.until(a.map.set('taken', 2))
    await sim.run(1_000)
    const calls = Promise.all([c.map.delete('deleted'), c.map.increment('count')])
    await back()
    await sim.until(calls)
    expect(Object.fromEntries(a.map)).toEqual({ back: 1, count: 2, taken: 2, long: 1 })
    await sim.runUntil(() => !a.map.has('long'))
    expect(Math.abs(sim.nowMs - endMs)).toBeLessThan(100)
    sim.crash('c')
    await sim.run(3_000)
    expect([...a.map.keys()]).toEqual(['taken'])
  })

  test.each(['leaves', 'crashes'])('is not revived by increments that began before its owner %s', async how => {
    const { sim, a, b, c } = await mapWorld<number>(options)
    await sim.until(Promise.all([c.map.set('k', 0, { ephemeral: true }), b.map.set('kept', 0, { ephemeral: true })]))
    await sim.run(10)
    sim.impair({ delayMs: [1, 3] })
    if (how === 'leaves') void c.group.leave()
    else sim.crash('c')
    const calls: Promise<number>[] = []
    while ([a, b].some(({ group }) => group.view.members.length === 3)) {
      for (const { map } of [a, b]) if (map.has('k')) calls.push(map.increment('k'), map.increment('kept'))
      await sim.run(how === 'leaves' ? 0.2 : 3)
    }
    await sim.until(Promise.all(calls).then(() => a.map.sync()))
    expect([...a.map]).toEqual([['kept', calls.length / 2]])
  })

  test('outlives its owner if it was written again without the option', async () => {
    const { sim, a, c } = await mapWorld(options)
    for (const key of ['set', 'update', 'closed']) await sim.until(c.map.set(key, 1, { ephemeral: true }))
    await sim.until(Promise.all([c.map.set('set', 2), c.map.update('update', () => 2, { ephemeral: false })]))
    c.map.close()
    await sim.run(500)
    expect(a.map.size).toBe(3)
    await sim.until(c.group.leave())
    await sim.run(100)
    expect([...a.map.keys()]).toEqual(['set', 'update'])
  })
})

test.each([
  [10, 2],
  [3, 7],
])(
  'an ephemeral entry that goes before its owner has caught up is not confirmed (%i, %i)',
  { tags: 'slow' },
  async (delayMs, ms) => {
    const { sim, exclude, a, c } = await mapWorld(LOGS)
    await exclude('c')
    await sim.until(a.map.set('missed', 1))
    await sim.runUntil(() => !c.group.hasQuorum)
    const setting = c.map.set('own', 1, { ephemeral: true }).catch(error => error.code)
    sim.heal()
    sim.impair({ delayMs: [delayMs, delayMs] })
    await sim.runUntil(() => a.map.has('own'))
    sim.disk('c', 'log').delayMs = 3_000
    await sim.run(ms)
    expect(c.map.has('own')).toBe(false)
    sim.pause('c', 2_500)
    expect(await sim.until(setting)).toBe('ERR_TUTTI_FATE_UNKNOWN')
  },
)

test('a replay of the log removes ephemeral entries at the same places', async () => {
  const { sim, start, a, b, c } = await mapWorld(LOGS)
  await sim.until(Promise.all([a.map.set('own', 1, { ephemeral: true }), c.map.set('k', 1, { ephemeral: true })]))
  for (const { group } of [c, b]) await sim.until(group.leave())
  expect(await sim.until(a.map.add('k', 2))).toBe(true)
  sim.crash('a')
  expect([...(await start('a')).map]).toEqual([['k', 2]])
})

test('wrong lifetimes are refused', { tags: 'slow' }, async () => {
  const { a } = await mapWorld()
  const wrong = [0, -1, Number.NaN, Number.POSITIVE_INFINITY, 'soon', null].map(ttl => ({ ttl }))
  for (const options of [...wrong, { ephemeral: 1 }] as never[])
    for (const call of [
      () => a.map.set('k', 1, options),
      () => a.map.add('k', 1, options),
      () => a.map.update('k', () => 1, options),
    ])
      await expect(call()).rejects.toMatchObject({
        code: 'ERR_TUTTI_OPTION',
        message: expect.stringMatching(/^(ttl|ephemeral) must be/),
      })
})

test('a witness that opens the map expires entries only if no server has it', { tags: 'slow' }, async () => {
  const { sim, a, b, c } = await mapWorld()
  const witness = await sim.join('orders', { name: 'w', witness: true })
  const map = await sim.until(ReplicatedMap.open(witness, 'data'))
  const by: string[] = []
  map.on('change', (_, value, from) => value === undefined && by.push(from.name))
  await sim.until(Promise.all([100, 300, 500].map(ttl => map.set(`${ttl}`, 1, { ttl }))))
  for (const closing of [[a], [b, c], []]) {
    await sim.run(200)
    for (const { map } of closing) map.close()
  }
  expect(by).toEqual(['a', 'b', 'w'])
})
