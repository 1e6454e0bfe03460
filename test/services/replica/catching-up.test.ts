// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { LOGS, PARTS, servers } from './shop.js'

const CORRECTED = { apply: (parts, length) => void parts.push('y'.repeat(length)) }

async function running() {
  const world = servers({ log: { ...LOGS.log, keepBytes: 0 } })
  const { sim, groups } = world
  const counts = { snapshots: 0 }
  const snapshot = parts => {
    counts.snapshots++
    return PARTS.snapshot(parts)
  }
  const machine = { ...PARTS, snapshot }
  const [a, , c] = await world.startAll(machine)
  await sim.until(a.send(1))
  await sim.run(100)
  await world.checkpoint()
  const exclude = async meanwhile => {
    sim.partition(['c'])
    await sim.runUntil(() => groups.a.view.members.length === 2)
    await meanwhile()
    counts.snapshots = 0
    sim.heal()
    await sim.runUntil(() => groups.a.view.members.length === 3)
    await sim.run(500)
  }
  const restart = async (own = {}, changed = {}) => {
    sim.crash('c')
    await sim.until(a.send(2))
    counts.snapshots = 0
    return world.start('c', { ...machine, ...changed }, own)
  }
  const mapAt = name => sim.until(ReplicatedMap.open(groups[name], 'prices'))
  return { ...world, a, c, counts, exclude, restart, mapAt }
}

describe('after an exclusion', () => {
  test('a copy applies what it has missed, in place', async () => {
    const { sim, a, c, counts, exclude } = await running()
    const { state } = c
    const events = []
    c.on('change', change => events.push(change)).on('replaced', next => events.push(next === state))
    await exclude(() => sim.until(Promise.all([a.send(2), a.send(3)])))
    expect([events, state, counts.snapshots]).toEqual([[2, 3, true], a.state, 0])
  })

  test('a copy is replaced if the others have trimmed what it has missed', async () => {
    const { sim, a, c, counts, exclude, checkpoint } = await running()
    await exclude(async () => {
      for (const length of [2, 3, 4]) await sim.until(a.send(length)).then(() => checkpoint('ab'))
    })
    expect([c.state, counts.snapshots]).toEqual([a.state, 1])
  })

  test('a copy stays if the trimmed records had no changes of it', async () => {
    const { sim, a, c, groups, counts, exclude, checkpoint } = await running()
    const channel = groups.a.channel('news', { receive: false })
    for (const text of 'xyz')
      await sim.until(channel.send(text, { safe: true }).then(() => sim.sleep(100))).then(() => checkpoint())
    await exclude(() => sim.until(a.send(2)))
    expect([c.state, counts.snapshots]).toEqual([a.state, 0])
  })

  test('a map reports each missed write once, and its ephemeral entries return', async () => {
    const { sim, exclude, mapAt } = await running()
    const [a, c] = [await mapAt('a'), await mapAt('c')]
    await sim.until(c.set('own', 0, { ephemeral: true }))
    const seen = []
    c.on('change', (key, value) => key === 'tea' && seen.push(value))
    await exclude(() => sim.until(Promise.all([a.set('tea', 1), a.set('tea', 2)])))
    expect([seen, a.has('own'), [...c]]).toEqual([[1, 2], true, [...a]])
  })
})

describe('after a restart', () => {
  test.each(['log', 'empty'])('with the directory %s, a custom state comes from a holder', async dir => {
    const { a, restart, reports } = await running()
    const { state } = await restart({ log: { dir } }, CORRECTED)
    expect([state, reports]).toEqual([a.state, []])
  })

  test('opening custom states causes no checkpoint', async () => {
    const { sim, groups, restart, counts } = await running()
    await restart()
    const checkpoints = () => [...sim.disk('c', 'log').files.keys()].filter(file => file.endsWith('.state'))
    const before = checkpoints()
    for (const name of ['first game', 'second game']) {
      const game = await sim.until(groups.a.replicate(name, PARTS))
      await sim.until(groups.c.replicate(name, PARTS))
      await sim.until(game.send(1).then(() => sim.sleep(300)))
    }
    expect([checkpoints(), counts.snapshots]).toEqual([before, 1])
  })

  test.each(['abc', 'bca', 'cab'])('copies stay equal after a new apply is deployed, and opened by %s', async order => {
    const { sim, a, groups, cutPower, checkpoint, join, open, start, reports } = await running()
    const corrected = { ...PARTS, ...CORRECTED }
    await sim.until(a.send(2))
    let copies = []
    const expectEqual = async (length: number) => {
      await sim.until(copies[0].send(3).then(() => sim.sleep(200)))
      expect([new Set(copies.map(({ state }) => `${state}`)).size, copies[0].state.length]).toEqual([1, length])
    }
    for (const name of 'abc') {
      await sim.until(groups[name].leave())
      copies.push(await start(name, corrected))
    }
    await expectEqual(3)
    // The logs now replay to different states: only that of b has the old result of the second change.
    await checkpoint('b')
    for (const copy of copies) copy.close()
    await sim.run(200)
    copies = await Promise.all([...order].map(name => open(name, corrected)))
    await expectEqual(4)
    cutPower()
    await Promise.all([...'abc'].map(name => join(name)))
    copies = await Promise.all([...order].map(name => open(name, corrected)))
    await expectEqual(5)
    expect(reports).toEqual([])
  })

  test("after a checkpoint, the member's next replay agrees with the state from the holder", async () => {
    const { a, restart, checkpoint, cutPower, join, open } = await running()
    await restart({}, CORRECTED)
    await checkpoint('c')
    cutPower()
    await Promise.all([...'abc'].map(name => join(name)))
    expect((await open('c', { ...PARTS, ...CORRECTED })).state).toEqual(a.state)
  })

  test('without a holder, one server replays its log, and the others fetch', async () => {
    const { sim, a, cutPower, checkpoint, join, open } = await running()
    for (const name of 'abc') await sim.until(a.send(2).then(() => sim.sleep(50))).then(() => checkpoint(name))
    cutPower()
    await Promise.all([...'abc'].map(name => join(name)))
    await sim.run(1_000)
    const copies = await Promise.all([...'abc'].map(name => open(name, { ...PARTS, ...CORRECTED })))
    expect([new Set(copies.map(({ state }) => `${state}`)).size, copies[0].state.length]).toEqual([1, 4])
  })

  test.each(['a checkpoint', 'a record'])('a timer in %s keeps its time, whatever the clock says', async where => {
    const { sim, restart, mapAt, checkpoint } = await running()
    const a = await mapAt('a')
    await sim.until(a.set('tea', 1, { ttl: 20_000 }))
    const dueMs = sim.nowMs + 20_000
    if (where === 'a checkpoint') await checkpoint()
    await sim.run(5_000)
    sim.setClock('c', 60_000)
    await restart()
    const c = await mapAt('c')
    a.close()
    await sim.runUntil(() => !c.has('tea'))
    expect(Math.abs(sim.nowMs - dueMs)).toBeLessThan(500)
  })

  test('a copy that differs is repaired', async () => {
    const { sim, c, groups, restart, checkpoint, a } = await running()
    c.state.push('wrong')
    await sim.until(a.send(1))
    await checkpoint()
    const digests = async () =>
      new Set([...(await sim.until(groups.a.internals.verifyStates())).digests.values()].map(String))
    expect((await digests()).size).toBe(2)
    await restart()
    expect((await digests()).size).toBe(1)
  })
})

test('servers with a custom state write their automatic checkpoints at different times', async () => {
  const { sim, start } = servers({ log: { dir: 'log', checkpointBytes: 100_000 } })
  const taken: number[] = []
  const machine = {
    initial: () => 0,
    apply: count => count + 1,
    snapshot: count => {
      if (count > 0) taken.push(count)
      return [Buffer.from(`${count}`)]
    },
    restore: ([part]) => Number(Buffer.from(part)),
  }
  const [a] = await Promise.all([...'abc'].map(name => start(name, machine)))
  for (let i = 0; i < 1_000 && taken.length < 6; i++)
    await sim.until(a.send('x'.repeat(1_000)).then(() => sim.sleep(20)))
  expect(taken.slice(1).map((count, at) => count - taken[at] > 10)).toEqual(Array(5).fill(true))
})
