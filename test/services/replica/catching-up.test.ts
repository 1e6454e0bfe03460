// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { LOGS, PARTS, servers } from './shop.js'

async function running() {
  const world = servers(LOGS)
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
  test.each([
    ['log', 0],
    ['empty', 1],
  ])('with the directory %s, the others take %i snapshots', async (dir, snapshots) => {
    const { a, counts, restart, reports } = await running()
    const { state } = await restart({ log: { dir } })
    expect([state, counts.snapshots, reports]).toEqual([a.state, snapshots, []])
  })

  test('a checkpoint that the application cannot restore is reported, and a holder helps', async () => {
    const { a, restart, reports } = await running()
    const restore = parts => (parts.length === 1 ? expect.fail('too old') : PARTS.restore(parts))
    expect((await restart({}, { restore })).state).toEqual(a.state)
    expect(reports).toEqual([expect.stringMatching(/^ERR_TUTTI_STATE .*fetched instead: too old/)])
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

  test('a copy that differs stays so, until its member begins with an empty directory', async () => {
    const { sim, c, groups, restart, checkpoint, a } = await running()
    c.state.push('wrong')
    await sim.until(a.send(1))
    await checkpoint()
    const digests = async () => new Set([...(await sim.until(groups.a.verifyStates())).digests.values()].map(String))
    await restart()
    expect((await digests()).size).toBe(2)
    await restart({ log: { dir: 'empty' } })
    expect((await digests()).size).toBe(1)
  })
})
