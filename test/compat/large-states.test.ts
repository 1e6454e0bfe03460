// @module-tag slow

import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { LOGS, PARTS, servers } from '../services/replica/shop.js'
import { allowWarnings } from '../warnings/warnings.js'
import { buildRelease, hasRelease, V0_4 } from './release.js'

const older = async () => (await loadRelease(buildRelease(V0_4))).openGroup

const ORDERS = {
  initial: () => ({
    list: [],
    byId: new Map(),
    odd: [Array(2), Object.create(null), new Set([1n]), Buffer.alloc(3_000)],
  }),
  apply({ list, byId }, count) {
    if (count < 0) throw new Error('too few')
    for (let i = 0; i < count; i++) {
      const order = { at: new Date(i), note: undefined, items: [{ name: `item ${i}` }] }
      if (i % 2 === 0) order.items[0].order = order
      byId.set(list.push(order), order.items)
    }
  },
}

describe.runIf(hasRelease(V0_4))('beside 0.4', () => {
  test.each([{}, LOGS])('the digests stay equal through a rolling upgrade, and back (%j)', async options => {
    const { sim, start, groups, checkpoint } = servers(options)
    const old = await older()
    const [first] = await Promise.all([...'abc'].map(name => start(name, ORDERS, {}, old)))
    await sim.until(first.send(3_000))
    for (const [step, name] of [...'aabcbc'].entries()) {
      if (options === LOGS) await checkpoint()
      await sim.until(groups[name].leave())
      const copy = await start(name, ORDERS, {}, step === 5 ? old : undefined)
      await sim.until(Promise.allSettled([2, -1].map(count => copy.send(count, { id: `${step} ${count}` }))))
      const digests = [...(await sim.until(groups.a.internals.verifyStates())).digests.values()]
      expect(digests).toEqual(Array(3).fill([['shop', String(digests[0][0][1]), null]]))
    }
  })

  test('a checkpoint neither carries a state nor frames its parts, so a server can go back', async () => {
    allowWarnings('TUTTI_LOG_PINNED')
    const { sim, start, groups, checkpoint, reports } = servers(LOGS)
    const old = await older()
    const [a] = await Promise.all([start('a', PARTS), start('b', PARTS), start('c', PARTS, {}, old)])
    const closed = await sim.until(groups.a.replicate('closed', PARTS))
    await sim.until(closed.send(1))
    closed.close()
    await sim.until(a.send(60_000))
    await checkpoint('a')
    expect(reports).toEqual([expect.stringMatching(/^TUTTI_LOG_PINNED/)])
    await sim.until(groups.a.leave())
    expect((await start('a', PARTS, {}, old)).state.join('')).toHaveLength(60_000)
  })

  test.each(['frames', 'a carried state'])('after a restart, logs with %s keep it out', async what => {
    const { sim, join, startAll, checkpoint, cutPower } = servers(LOGS)
    const copies = await startAll(PARTS)
    await sim.until(copies[0].send(what === 'frames' ? 60_000 : 1))
    if (what !== 'frames') for (const copy of copies) copy.close()
    await sim.run(100)
    await checkpoint()
    cutPower()
    await Promise.all([...'abc'].map(name => join(name)))
    await expect(join('old', {}, await older())).rejects.toMatchObject({ code: 'ERR_TUTTI_VERSION' })
  })

  test('a server does not continue from a checkpoint of 0.4, whose parts may be split', async () => {
    const { sim, start, groups, checkpoint } = servers(LOGS)
    const [a] = await Promise.all([start('a', PARTS), start('b', PARTS), start('c', PARTS, {}, await older())])
    await sim.until(a.send(60_000))
    await sim.run(100)
    await checkpoint()
    for (const name of 'cb') {
      await sim.until(groups[name].leave())
      expect((await start(name, PARTS)).state.length).toBe(1)
    }
  })
})
