// @module-tag slow

import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { BOOK, LOGS, SHOP, servers } from '../services/replica/shop.js'
import { allowWarnings } from '../warnings/warnings.js'
import { buildRelease, hasRelease, V0_3 } from './release.js'

const PLAIN = { ...SHOP, apply: (state, count) => ({ free: state.free - count }) }
const older = async () => (await loadRelease(buildRelease(V0_3))).openGroup

describe.runIf(hasRelease(V0_3)).each([{}, LOGS])('beside a member of 0.3 (%j)', options => {
  test('ids and --verify are refused and reply warns, each with its name', async () => {
    allowWarnings('TUTTI_OUTDATED')
    const { sim, start, startAll, groups, reports } = servers(options)
    const [a] = await startAll(SHOP)
    const old = await start('old', PLAIN, {}, await older())
    const refusal = { code: 'ERR_TUTTI_UNSUPPORTED', message: expect.stringMatching(/0\.4.*upgrade old$/) }
    await expect(sim.until(a.send(1, { id: 'x' }))).rejects.toMatchObject(refusal)
    await expect(sim.until(groups.a.internals.verifyStates())).rejects.toMatchObject(refusal)
    expect(await sim.until(a.send(1))).toEqual({ free: 99 })
    await sim.run(100)
    expect([old.state, reports[0]]).toEqual([{ free: 99 }, expect.stringMatching(/reply.*upgrade old$/)])
  })

  test.each([
    ['results', SHOP, 1, { id: 'x' }],
    ['shared references', BOOK, 'first', {}],
  ])('it is refused a state with %s', async (_, machine, change, changeOptions) => {
    const { sim, start, startAll } = servers(options)
    await sim.until((await startAll(machine))[0].send(change, changeOptions))
    await expect(start('old', machine, {}, await older())).rejects.toThrow('upgrade this member')
  })

  test('a rolling upgrade ends with equal copies, although its snapshots are lossy', async () => {
    const { sim, start, groups } = servers(options)
    const openGroup = await older()
    const copies = await Promise.all([...'abc'].map(name => start(name, BOOK, {}, openGroup)))
    await sim.until(copies[0].send('first'))
    for (const [i, name] of [...'abc'].entries()) {
      await sim.until(groups[name].leave())
      copies[i] = await start(name, BOOK)
      await sim.until(copies[i].send(1))
    }
    await sim.run(1_000)
    expect(copies[0].state.asks).toEqual([{ left: 7 }])
    expect(copies.map(({ state }) => state)).toEqual(Array(3).fill(copies[0].state))
  })
})

test.runIf(hasRelease(V0_3)).each([
  ['a change with an id', SHOP, 1, { id: 'x' }],
  ['a checkpoint with a graph', BOOK, 'first', {}],
])('after a restart, logs with %s keep 0.3 out', async (_, machine, change, changeOptions) => {
  const { sim, join, startAll, checkpoint, cutPower } = servers(LOGS)
  await sim.until((await startAll(machine))[0].send(change, changeOptions))
  if (machine === BOOK) await checkpoint()
  cutPower()
  await Promise.all([...'abc'].map(name => join(name)))
  await expect(join('old', {}, await older())).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION' })
})
