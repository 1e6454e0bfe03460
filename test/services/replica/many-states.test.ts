// @module-tag slow

import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { Copy } from '../../../src/services/replica/copy.js'
import { StashPass } from '../../../src/services/replica/log/state-stash.js'
import { OpenState } from '../../../src/services/replica/open-state.js'
import { WriteQueue } from '../../../src/services/replica/writes/write-queue.js'
import { SimFile } from '../../../src/sim/sim-file.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'
import { LOGS, servers } from './shop.js'

allowWarnings(...FAULT_WARNINGS)
afterEach(() => vi.restoreAllMocks())

const ENTRIES = 400
const VALUE = 'x'.repeat(500)
const LIST = { initial: () => [], apply: (list, item) => void list.push(item) }
const range = length => Array.from({ length }, (_, i) => i)

/** The bytes that all members read from their disks during `act`. */
async function bytesRead(act) {
  const spy = vi.spyOn(SimFile.prototype, 'read')
  await act()
  const bytes = spy.mock.results.reduce((sum, { value }) => sum + value.length, 0)
  spy.mockRestore()
  return bytes
}

/** A server whose log has the same entries, however many maps they are in. */
async function shop(count, options = { servers: 1 }, names = 'a') {
  const world = servers({ ...LOGS, ...options })
  const { sim, groups } = world
  const open = (i, name = 'a') => ReplicatedMap.open(groups[name], `map ${i}`)
  const openAll = (name = 'a') => sim.until(Promise.all(range(count).map(i => open(i, name))))
  const openInTurn = async () => {
    const maps = []
    for (const i of range(count)) maps.push(await sim.until(open(i)))
    return maps
  }
  await Promise.all([...names].map(name => world.join(name)))
  const maps = await openAll()
  const write = prefix => sim.until(Promise.all(range(ENTRIES).map(i => maps[i % count].set(prefix + i, VALUE))))
  const contentsOf = maps => maps.map(map => [...map])
  const restart = async () => {
    await sim.until(groups.a.leave())
    await world.join('a')
  }
  await write('old ')
  return { ...world, maps, open, openAll, openInTurn, write, contentsOf, restart }
}

describe('ten times as many states take about as many reads', () => {
  async function expectFlat(measure) {
    const [few, many] = [await measure(4), await measure(40)]
    expect(few).toBeGreaterThan(0)
    expect(many).toBeLessThan(1.5 * few)
  }

  test.each([
    ['together, from the log', 'openAll', false],
    ['in turn, from the log', 'openInTurn', false],
    ['together, from a checkpoint and the log', 'openAll', true],
    ['in turn, from a checkpoint and the log', 'openInTurn', true],
  ])('when they open after a restart: %s', (_, how, hasCheckpoint) =>
    expectFlat(async count => {
      const world = await shop(count)
      if (hasCheckpoint) await world.checkpoint('a').then(() => world.write('new '))
      const expected = world.contentsOf(world.maps)
      await world.restart()
      return bytesRead(async () => expect(world.contentsOf(await world[how]())).toEqual(expected))
    }),
  )

  test.each([
    ['maps', (group, i) => ReplicatedMap.open(group, `new ${i}`)],
    ['state machines', (group, i) => group.replicate(`new ${i}`, LIST)],
  ])('when they are created: %s', (_, create) =>
    expectFlat(async count => {
      const { sim, groups, checkpoint, write, restart } = await shop(1)
      await checkpoint('a').then(() => write('new '))
      await restart()
      return bytesRead(async () => {
        for (const i of range(count)) await sim.until(create(groups.a, i))
      })
    }),
  )

  test('when they catch up after an exclusion', () =>
    expectFlat(async count => {
      const { sim, groups, maps, openAll, write, contentsOf } = await shop(count, {}, 'abc')
      const copies = await openAll('c')
      sim.partition(['c'])
      await sim.runUntil(() => groups.a.view.members.length === 2)
      await write('new ')
      return bytesRead(async () => {
        sim.heal()
        await sim.runUntil(() => copies.every((copy, i) => copy.size === maps[i].size))
        expect(contentsOf(copies)).toEqual(contentsOf(maps))
      })
    }))
})

describe('a small closed map opens without a read', () => {
  /** Servers a and b, of which a has written the maps 0 and 1, and has closed the map 1. */
  async function closed(options = {}) {
    const world = await shop(2, { servers: 2, ...options }, 'ab')
    const expected = [...world.maps[1]]
    world.maps[1].close()
    await world.sim.run(500)
    async function expectReopened(entries = expected) {
      const bytes = await bytesRead(async () => {
        const map = await world.sim.until(world.open(1))
        expect([...map]).toEqual(entries)
        map.close()
      })
      return bytes
    }
    async function writeAtOther(key, value) {
      const other = await world.sim.until(world.open(1, 'b'))
      await world.sim.until(other.set(key, value))
      const entries = [...other]
      other.close()
      await world.sim.run(500)
      return entries
    }
    return { ...world, expectReopened, writeAtOther }
  }

  test.each([
    ['by default', {}],
    ['without automatic checkpoints', { log: { dir: 'log', checkpointBytes: Number.POSITIVE_INFINITY } }],
  ])('before and after a checkpoint, %s', async (_, options) => {
    const { checkpoint, expectReopened } = await closed(options)
    expect(await expectReopened()).toBe(0)
    await checkpoint('a')
    expect(await expectReopened()).toBe(0)
  })

  test('with the changes that another member has made since', async () => {
    const { expectReopened, writeAtOther } = await closed()
    expect(await expectReopened(await writeAtOther('late', 1))).toBe(0)
  })

  test('unless those changes have outgrown the memory for closed maps', async () => {
    const { expectReopened, writeAtOther } = await closed()
    for (const i of range(5)) await writeAtOther('late', String(i).repeat(500_000))
    expect(await expectReopened(await writeAtOther('late', 1))).toBeGreaterThan(0)
  })

  test('and is empty if it was dropped', async () => {
    const { sim, groups, expectReopened } = await closed()
    await sim.until(groups.b.dropState('map map 1'))
    await sim.run(500)
    await expectReopened([])
  })
})

describe('ten times as many open maps take as many steps', () => {
  /** How often `act` looks at a copy, a write queue or the name of a state beside that many maps. */
  async function stepsBeside(count, act) {
    const { sim, join } = servers({ servers: 1 })
    const group = await join('a')
    await sim.until(Promise.all(range(count).map(i => ReplicatedMap.open(group, `tenant ${i}`))))
    await sim.until(lock(group, 'first', () => {}))
    await sim.run(1_000)
    const spies = [
      vi.spyOn(Copy.prototype, 'isCurrent', 'get'),
      vi.spyOn(Copy.prototype, 'size', 'get'),
      vi.spyOn(OpenState.prototype, 'isUsed', 'get'),
      vi.spyOn(WriteQueue.prototype, 'hasUnsent', 'get'),
      vi.spyOn(String.prototype, 'startsWith'),
    ]
    await sim.until(act(group))
    const steps = spies.map(spy => spy.mock.calls.length)
    vi.restoreAllMocks()
    return steps
  }

  test.each([
    ['for a lock', group => lock(group, 'second', () => {})],
    ['for runOnce', group => runOnce(group, 'job')],
    ['for one more map', group => ReplicatedMap.open(group, 'new')],
  ])('%s', async (_, act) => {
    expect(await stepsBeside(100, act)).toEqual(await stepsBeside(10, act))
  })
})

describe('a state that waits in the stash', () => {
  /** Servers a and b, of which a has just stashed the maps 2 and 3. Nobody has these open. */
  async function stashed() {
    const world = await shop(4, { servers: 2 }, 'ab')
    const { sim, open, restart } = world
    await restart()
    await sim.run(11_000)
    for (const i of [0, 1]) await sim.until(open(i))
    return world
  }

  test('opens without a read, but only for ten seconds', async () => {
    const { sim, open } = await stashed()
    expect(await bytesRead(() => sim.until(open(2)))).toBe(0)
    await sim.run(10_100)
    expect(await bytesRead(() => sim.until(open(3)))).toBeGreaterThan(0)
  })

  test('has the changes that another member has made since', async () => {
    const { sim, open } = await stashed()
    const other = await sim.until(open(2, 'b'))
    await sim.until(other.set('late', 1))
    other.close()
    await sim.run(500)
    const map = await sim.until(open(2))
    expect([map.size, map.get('late')]).toEqual([ENTRIES / 4 + 1, 1])
  })
})

describe('a pass', () => {
  const change = (name, index) => ({ kind: 'change', name, index, change: { bytes: new Uint8Array(600) } })

  test('keeps whole states within its limit, and none that is not wanted', () => {
    const pass = new StashPass(undefined, 4_000, name => name !== 'open')
    const names = ['large', 'open', 'small', 'large', 'large', 'large', 'small', 'large']
    for (const [i, name] of names.entries()) pass.keepEvent(change(name, i + 1))
    pass.complete()
    expect(pass.bytes).toBe(2_000)
    const indexesOf = name => pass.take(name, 8)?.events.map(({ index }) => index)
    expect(['large', 'open', 'small'].map(indexesOf)).toEqual([undefined, undefined, [3, 7]])
    expect(pass.bytes).toBe(0)
  })

  test.each([
    ['up to the last event before a delivery', true, 4, 1],
    ['up to a delivery that it may have missed', true, 5, undefined],
    ['if it has not reached the end of the log', false, 4, undefined],
  ])('has or lacks a state %s', (_, isComplete, upTo, events) => {
    const pass = new StashPass(undefined, 4_000, () => true)
    pass.onDelivered('map', 5)
    pass.keepEvent(change('map', 1))
    if (isComplete) pass.complete()
    expect(pass.take('map', upTo)?.events.length).toBe(events)
  })
})
