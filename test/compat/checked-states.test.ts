// @module-tag slow

// Release 0.11 knows neither the names of classes in a snapshot nor the digests of new states.

import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { Hall, LATE_HALL, LOGS, openLate, servers } from '../services/replica/shop.js'
import { allowWarnings } from '../warnings/warnings.js'
import { hasRelease, importRelease } from './release.js'

describe.skipIf(!hasRelease()).each([
  ['without logs', {}],
  ['with logs', LOGS],
])('%s', (_, options) => {
  const previous = async () => (await importRelease<typeof import('tutti')>('tutti')).openGroup

  test('a member of 0.11 can read the snapshot of an unlisted instance, and names begin once it has left', async () => {
    allowWarnings('TUTTI_LOSSY_SNAPSHOT')
    const { sim, start, startAll, groups, reports } = servers(options)
    const listed = { ...LATE_HALL, classes: { Hall } }
    const [a] = await startAll(LATE_HALL)
    await openLate(sim, a)
    await sim.until(groups.c.leave())
    const old = await start('c', LATE_HALL, {}, await previous())
    expect(old.state).toStrictEqual({ hall: { seats: 1, sold: 1 } })
    expect(reports).toEqual([expect.stringMatching(/^TUTTI_LOSSY_SNAPSHOT.*instance of Hall.*`classes` lacks/)])
    await sim.until(groups.c.leave())
    expect((await start('c', listed)).state.hall).toBeInstanceOf(Hall)
  })

  test('a visit by a client of 0.11 costs no instance its listed class', async () => {
    const { sim, join, start, startAll, groups, reports } = servers(options)
    const listed = { ...LATE_HALL, classes: { Hall } }
    const [a] = await startAll(listed)
    await join('tool', { voter: false, receive: false, log: undefined }, await previous())
    await sim.until(a.send('open'))
    await sim.until(groups.c.leave())
    expect((await start('c', listed)).state.hall).toBeInstanceOf(Hall)
    expect(reports).toEqual([])
  })

  test('a member of 0.11 gets no digests', async () => {
    const { sim, start, groups, reports } = servers(options)
    const machine = { initial: () => [], apply: ids => void ids.push(randomUUID()) }
    const openGroup = await previous()
    const [a] = await Promise.all([start('a', machine), start('b', machine), start('c', machine, {}, openGroup)])
    const { dropped } = groups.c.stats()
    await sim.until(a.send(1))
    await sim.run(2_000)
    expect(dropped).toBeDefined()
    expect([reports, groups.c.stats().dropped]).toEqual([[], dropped])
  })
})
