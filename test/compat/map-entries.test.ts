// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ReplicaLog } from '../../src/services/replica/log/replica-log.js'
import { loadRelease } from '../../src/sim/release.js'
import { follow, mapWorld } from '../setup/maps.js'
import { allowWarnings } from '../warnings/warnings.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { buildRelease, hasRelease, type Release, V0_1, V0_2, V0_3 } from './release.js'

allowWarnings('TUTTI_NO_SIZE', 'TUTTI_OUTDATED')

/** @param current  options that only the current members get */
async function mixedWorld(commit: Release, options = {}, current = {}) {
  const release = await loadRelease(buildRelease(commit))
  const world = await mapWorld<number>({ ...options, ...current })
  const join = () =>
    world.sim.until(world.sim.launch('old', 'orders', { name: 'old', waiting() {}, ...options }, release.openGroup))
  const open = async (group: Awaited<ReturnType<typeof join>>) =>
    world.sim.until(release.ReplicatedMap.open<number>(group, 'data'))
  return { ...world, join, open }
}

/** As if members of 0.3 had admitted the older member after a restart of the group. */
function admitOlderLogs(): void {
  const spy = vi.spyOn(ReplicaLog.prototype, 'needsAny').mockReturnValue(false)
  onTestFinished(() => spy.mockRestore())
}

describe.runIf(hasRelease(V0_2))('with an older member', () => {
  test.each([
    [V0_2, 'old'],
    [V0_1, 'the members that run tutti 0.1'],
  ] as [Release, string][])('of %s, only sync and watch work until it has left', async (commit, who) => {
    const { sim, join, open, a } = await mixedWorld(commit)
    await sim.until(a.map.increment('k'))
    const old = await join()
    const map = await open(old)
    const [events, changes] = [follow(a.map.watch()), [] as string[]]
    map.on('change', key => changes.push(key))
    for (const call of [
      () => a.map.set('k', 2, { ttl: 5 }),
      () => a.map.add('new', 2, { ephemeral: true }),
      () => a.map.update('k', () => 2, { ttl: 5 }),
      () => a.map.increment('k'),
      () => a.map.delete('k', { if: () => true }),
    ])
      await expect(sim.until<unknown>(call())).rejects.toMatchObject({
        code: 'ERR_TUTTI_UNSUPPORTED',
        message: expect.stringMatching(`upgrade ${who}$`),
      })
    await sim.until(map.update('k', (count = 0) => count + 1))
    await sim.until(a.map.sync())
    await sim.until(old.leave())
    expect([events, changes]).toEqual([['set k 1>2 write'], ['k']])
    await sim.run(commit === V0_1 ? 1_000 : 10)
    expect(await sim.until(a.map.increment('k'))).toBe(3)
  })

  test.each([{}, { log: { dir: 'log' } }])(
    'entries still expire and go, and it cannot open their map (%j)',
    async options => {
      admitOlderLogs()
      const { sim, join, open, a, c } = await mixedWorld(V0_2, options)
      await sim.until(Promise.all([a.map.set('ttl', 1, { ttl: 5_000 }), c.map.set('own', 1, { ephemeral: true })]))
      await expect(open(await join())).rejects.toThrow('upgrade this member')
      await sim.until(c.group.leave())
      await sim.run(5_000)
      expect(a.map.size).toBe(0)
    },
  )

  test('the increments that wait for the window when it joins are refused, also with logs', async () => {
    admitOlderLogs()
    const { sim, join, open, a } = await mixedWorld(V0_2, { log: { dir: 'log' } }, { bytesPerSecondMax: 100_000 })
    const calls = Promise.allSettled(Array.from({ length: 3_000 }, () => a.map.increment('k')))
    const map = await open(await join())
    const confirmed = (await sim.until(calls)).filter(({ status }) => status === 'fulfilled').length
    await sim.run(100)
    expect(confirmed).toBeLessThan(3_000)
    expect([a.map.get('k'), map.get('k')]).toEqual([confirmed, confirmed])
  })

  test('a group with logs refuses it once they have changes that it would skip', async () => {
    const { sim, join, a, c } = await mixedWorld(V0_2, { log: { dir: 'log' } })
    a.map.close()
    await sim.until(c.map.increment('k'))
    await expect(join()).rejects.toMatchObject({
      code: 'ERR_TUTTI_VERSION',
      message: expect.stringContaining('upgrade this member'),
    })
  })

  test.each([false, true])('also after a restart of the group (checkpoints: %s)', async isSaved => {
    const options = { log: { dir: 'log' } }
    const { sim, join, a, b, c } = await mixedWorld(V0_2, options)
    await sim.until(c.map.increment('k'))
    if (isSaved) await sim.until(Promise.all([a, b, c].map(({ group }) => group.checkpoint())))
    for (const name of 'abc') sim.crash(name, { losesPower: true })
    await Promise.all([...'abc'].map(name => sim.join('orders', { name, waiting() {}, ...options })))
    await expect(join()).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION' })
  })

  test('that has read the map from its log, a current member reads its own log', async () => {
    allowWarnings('TUTTI_BAD_CHANGE')
    admitOlderLogs()
    const { sim, join, open, a, b, c } = await mixedWorld(V0_2, { log: { dir: 'log' } })
    await sim.until(a.map.increment('k'))
    for (const { map } of [a, b, c]) map.close()
    await open(await join())
    await sim.run(100)
    expect((await sim.until(ReplicatedMap.open(a.group, 'data'))).get('k')).toBe(1)
  })

  test('its checkpoint, which has skipped an increment, is not trusted after its upgrade', async () => {
    allowWarnings('TUTTI_BAD_CHANGE')
    admitOlderLogs()
    const options = { log: { dir: 'log' } }
    const { sim, join, open, a, b, c } = await mixedWorld(V0_2, options)
    await sim.until(a.map.increment('k'))
    for (const { map } of [a, b, c]) map.close()
    const old = await join()
    expect((await open(old)).get('k')).toBeUndefined()
    await sim.until(old.checkpoint())
    await sim.until(old.leave())
    const upgraded = await sim.join('orders', { name: 'old', ...options })
    await sim.until(upgraded.checkpoint())
    expect((await sim.until(ReplicatedMap.open(upgraded, 'data'))).get('k')).toBe(1)
  })

  test('it refuses a log with changes that it would skip', async () => {
    const [current, older] = [await import('tutti'), await import(`${buildRelease(V0_2)}/dist/src/index.js`)]
    const options = { ...loopback(), name: 'a', log: { dir: temporaryDirectory() } }
    const write = async (change: (map: ReplicatedMap<number>) => Promise<unknown>) => {
      const group = await current.join('formats', options)
      await change(await ReplicatedMap.open(group, 'data'))
      await group.leave()
    }
    await write(map => map.set('k', 1).then(() => map.sync()))
    await (await older.join('formats', options)).leave()
    await write(map => map.increment('k'))
    await expect(older.join('formats', options)).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
  })
})

describe.runIf(hasRelease(V0_3))('with a member of 0.3', () => {
  const NEW_CALLS: [string, (map: ReplicatedMap<number>) => Promise<unknown>][] = [
    ['updateMany', map => map.updateMany(['k', 'other'], () => [1, 2])],
    ['increment with ttl', map => map.increment('k', 1, { ttl: 60_000 })],
  ]

  test.each(NEW_CALLS)('%s names it, and it can open the map after such a call', async (name, call) => {
    const { sim, join, open, a } = await mixedWorld(V0_3)
    await sim.until(call(a.map))
    expect((await open(await join())).get('k')).toBe(1)
    await expect(sim.until(call(a.map))).rejects.toMatchObject({
      code: 'ERR_TUTTI_UNSUPPORTED',
      message: expect.stringMatching(`^map.${name} .*0.4.*upgrade old$`),
    })
  })

  test.each(NEW_CALLS)('a group with logs refuses it after %s', async (_, call) => {
    const { sim, join, a, c } = await mixedWorld(V0_3, { log: { dir: 'log' } })
    await sim.until(call(c.map).then(() => c.group.leave()))
    await sim.until(a.map.sync())
    await expect(join()).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION' })
  })

  test('the calls that wait for the view that admits it do not enter that view, also with logs', async () => {
    admitOlderLogs()
    const { sim, join, a } = await mixedWorld(V0_3, { log: { dir: 'log' } })
    const calls: Promise<unknown>[] = []
    const sizes = new Set<number>()
    let size = 3
    a.group.on('view', ({ members }) =>
      queueMicrotask(() => {
        size = members.length
      }),
    )
    a.map.on('change', () => sizes.add(size))
    const write = () => {
      calls.push(a.map.increment('k', 1, { ttl: 60_000 }).catch(({ code }) => code))
      if (size === 3) sim.at(sim.nowMs + 1, write)
    }
    write()
    await join()
    expect(await sim.until(Promise.all(calls))).toContain('ERR_TUTTI_UNSUPPORTED')
    expect([...sizes]).toEqual([3])
  })

  test('the calls of 0.3 neither keep it out of a group with logs, nor fail beside it', async () => {
    const { sim, join, open, exclude, a, c } = await mixedWorld(V0_3, { log: { dir: 'log' } })
    await sim.until(c.map.set('k', 1, { ephemeral: true }))
    await (await exclude('c'))()
    await sim.until(a.map.sync().then(() => a.map.increment('k')))
    const map = await open(await join())
    expect([await sim.until(a.map.increment('k')), await sim.until(map.increment('k'))]).toEqual([3, 4])
  })
})
