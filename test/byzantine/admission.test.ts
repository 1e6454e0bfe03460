import { afterEach, describe, expect, test, vi } from 'vitest'
import { STATUS } from '../../src/byzantine/messages.js'
import { skippedPrimaries } from '../../src/byzantine/pacemaker.js'
import { Liar } from '../../src/sim/workloads/byzantine/liar.js'
import { batchOf, Council } from './council.js'
import { World } from './world.js'

const LOGGED = { log: { dir: 'log' }, hasState: true, checkpointBytes: 65_536 }
const EMPTY = { log: { dir: 'empty' } }

afterEach(() => vi.restoreAllMocks())

describe('B18: a second process with a key', () => {
  test.each([
    ['hears the first', false],
    ['learns of the first only from the others', true],
  ])('that %s waits, and takes over when the first has ended', async (_, isCut) => {
    const world = new World()
    const { sim } = world
    const [a, b] = await world.join()
    if (isCut) sim.cut('a', 'next')
    let hasJoined = false
    const joining = world.start('a', { host: 'next' }).finally(() => {
      hasJoined = true
    })
    await sim.run(2_500)
    await world.talk(a, 2)
    expect(hasJoined).toBe(false)
    expect(world.waits).toMatchObject([{ call: 'join', reason: 'name', members: ['a'] }])
    sim.crash('a')
    const next = await sim.until(joining)
    await world.talk(next, 1)
    expect([next.texts, b.faults, sim.check()]).toEqual([b.texts, [], []])
  })

  test('is refused if the first one stays', async () => {
    const world = new World()
    const [a] = await world.join()
    await expect(world.join('a', { a: { host: 'next' } })).rejects.toMatchObject({
      code: 'ERR_TUTTI_NAME',
      message: expect.stringContaining('stop the old process'),
    })
    await world.sim.until(a.group.send('undisturbed'), 20)
  })

  test('does not wait for one that has left', async () => {
    const world = new World()
    const [a] = await world.join()
    await world.sim.until(a.group.leave())
    await world.sim.until(world.start('a', { host: 'next' }), 400)
  })
})

describe('primaries', () => {
  test('at most k are skipped, the silent ones first', () => {
    expect(skippedPrimaries([], [3, 0, 1, 2], 1)).toEqual([0])
    expect(skippedPrimaries([5], [5, 3, 1], 2)).toEqual([5, 1])
    expect(skippedPrimaries([1, 2], [], 1)).toEqual([])
  })

  test('one that has long been silent costs no timeout', async () => {
    const world = new World()
    const [, b] = await world.join()
    world.sim.crash('a')
    await world.sim.run(1_600)
    await world.sim.until(b.group.send('at once'), 50)
  })
})

describe('B19: empty logs', () => {
  test.each([
    ['whole', 1],
    ['trimmed', 14],
  ])('begin no history beside a %s one, which continues with the right logs', async (_, messages) => {
    const world = new World(LOGGED)
    const { sim } = world
    const [a] = await world.join()
    await world.talk(a, messages)
    await sim.run(100)
    for (const name of 'abcd') sim.crash(name)
    const joining = world.start('d')
    for (const name of 'abc') void world.start(name, EMPTY)
    await sim.run(2_500)
    for (const name of 'abc') expect(sim.auditor.lives.get(`${name}#2`)!.frames).toEqual([])
    expect(world.waits.map(({ remedy }) => remedy)).toContainEqual(expect.stringContaining('the log of d has'))
    for (const name of 'abc') sim.crash(name)
    await world.join('abc')
    const d = await sim.until(joining)
    await sim.run(20)
    expect(d.texts).toEqual(a.texts)
  })

  test('found a group although a faulty member shows a forged history', async () => {
    const world = new World(LOGGED)
    const decision = new Council().certified([3, 3, 3], 0, batchOf(3), true)
    const { encode } = STATUS
    // Only d has this packet size.
    const lie = { lineage: '0123456789abcdef', height: 6, oldest: 5, founders: [] }
    vi.spyOn(STATUS, 'encode').mockImplementation(each =>
      encode(each.packetBytes === 1_300 ? { ...each, ...lie } : each),
    )
    const send = Liar.prototype.send
    vi.spyOn(Liar.prototype, 'send').mockImplementation(function (this: Liar, to, frame) {
      const isFaulty = this.notary.rank === 3
      if (!isFaulty || frame.status) send.call(this, to, frame)
      if (isFaulty) send.call(this, null, { decision })
    })
    void world.start('d', { packetBytes: 1_300 })
    const starts = [...'abc'].map(name => world.start(name))
    const [a] = await world.sim.until(Promise.all(starts), 3_000)
    expect(a.group.stats().dropped.signature).toBeGreaterThan(0)
  })
})

describe('B20: firstStart', () => {
  test('lets a member vote that too few others are left to admit', async () => {
    const world = new World(LOGGED)
    const [a] = await world.join('abc')
    await world.talk(a, 10)
    world.sim.crash('c')
    const [d] = await world.join('d', { d: { firstStart: true } })
    await world.talk(a, 1)
    expect([d.texts, d.warnings, world.sim.check()]).toEqual([a.texts, [], []])
  })

  test('is void for a member that has run before, which is told to remove it', async () => {
    const world = new World(LOGGED)
    const { sim } = world
    await world.join()
    for (const name of 'cd') sim.crash(name)
    const joining = world.start('d', { ...EMPTY, firstStart: true })
    await sim.run(2_000)
    expect(sim.auditor.lives.get('d#2')!.frames).toEqual([])
    await world.join('c')
    expect((await sim.until(joining)).warnings).toContain('TUTTI_FIRST_START')
  })
})
