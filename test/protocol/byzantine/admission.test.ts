import { afterEach, describe, expect, test, vi } from 'vitest'
import { Liar } from '../../../campaigns/workloads/byzantine/liar.js'
import { skippedPrimaries } from '../../../src/protocol/byzantine/consensus/pacemaker.js'
import { STATUS } from '../../../src/protocol/byzantine/messages.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { batchOf, Council } from './council.js'

const LOGGED = { log: { dir: 'log' }, hasState: true, checkpointBytes: 65_536 }
const EMPTY = { log: { dir: 'empty' } }

afterEach(() => vi.restoreAllMocks())

describe('B18: a second process with a key', () => {
  test.each([
    ['hears the first', false],
    ['learns of the first only from the others', true],
  ])('that %s waits, and takes over when the first has ended', async (_, isCut) => {
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll()
    if (isCut) world.cut('a', 'next')
    let hasJoined = false
    const joining = world.spawn('a', { host: 'next' }).finally(() => {
      hasJoined = true
    })
    await world.run(2_500)
    await world.talk(a, 2)
    expect(hasJoined).toBe(false)
    expect(world.reports).toMatchObject([{ call: 'join', reason: 'name', members: ['a'] }])
    world.crash('a')
    const next = await world.until(joining)
    await world.talk(next, 1)
    expect([next.texts, b.faults, world.check()]).toEqual([b.texts, [], []])
  })

  test('is refused if the first one stays', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a] = await world.startAll()
    await expect(world.startAll('a', { a: { host: 'next' } })).rejects.toMatchObject({
      code: 'ERR_TUTTI_NAME',
      message: expect.stringContaining('Stop the old process'),
    })
    await world.until(a.group.send('undisturbed'), 20)
  })

  test('does not wait for one that has left', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [a] = await world.startAll()
    await world.until(a.group.leave())
    await world.until(world.spawn('a', { host: 'next' }), 400)
  })
})

describe('primaries', () => {
  test('at most k are skipped, the silent ones first', () => {
    expect(skippedPrimaries([], [3, 0, 1, 2], 1)).toEqual([0])
    expect(skippedPrimaries([5], [5, 3, 1], 2)).toEqual([5, 1])
    expect(skippedPrimaries([1, 2], [], 1)).toEqual([])
  })

  test('one that has long been silent costs no timeout', { tags: 'slow' }, async () => {
    const world = new ByzantineWorld()
    const [, b] = await world.startAll()
    world.crash('a')
    await world.run(1_600)
    await world.until(b.group.send('at once'), 50)
  })
})

describe('B19: empty logs', () => {
  test.each([
    ['whole', 1],
    ['trimmed', 14],
  ])('begin no history beside a %s one, which continues with the right logs', { tags: 'slow' }, async (_, messages) => {
    const world = new ByzantineWorld(LOGGED)
    const [a] = await world.startAll()
    await world.talk(a, messages)
    await world.run(100)
    for (const name of 'abcd') world.crash(name)
    const joining = world.spawn('d')
    for (const name of 'abc') void world.spawn(name, EMPTY)
    await world.run(2_500)
    for (const name of 'abc') expect(world.auditor.lives.get(`${name}#2`)!.frames).toEqual([])
    expect(world.reports.map(({ remedy }) => remedy)).toContainEqual(expect.stringContaining('the log of d has'))
    for (const name of 'abc') world.crash(name)
    await world.startAll('abc')
    const d = await world.until(joining)
    await world.run(20)
    expect(d.texts).toEqual(a.texts)
  })

  test('found a group although a faulty member shows a forged history', async () => {
    const world = new ByzantineWorld(LOGGED)
    const decision = new Council().certified([3, 3, 3], 0, batchOf(3), true)
    const { encode } = STATUS
    // Only d has this packet size.
    const lie = { lineage: '0123456789abcdef', height: 6, oldest: 5, bootstrapSessions: [] }
    vi.spyOn(STATUS, 'encode').mockImplementation(each =>
      encode(each.packetBytes === 1_300 ? { ...each, ...lie } : each),
    )
    const send = Liar.prototype.send
    vi.spyOn(Liar.prototype, 'send').mockImplementation(function (this: Liar, to, frame) {
      const isFaulty = this.signing.rank === 3
      if (!isFaulty || frame.status) send.call(this, to, frame)
      if (isFaulty) send.call(this, null, { decision })
    })
    void world.spawn('d', { packetBytes: 1_300 })
    const starts = [...'abc'].map(name => world.spawn(name))
    const [a] = await world.until(Promise.all(starts), 3_000)
    expect(a.group.stats().dropped.signature).toBeGreaterThan(0)
  })
})

describe('B20: firstStart', { tags: 'slow' }, () => {
  test('lets a member vote that too few others are left to admit', async () => {
    const world = new ByzantineWorld(LOGGED)
    const [a] = await world.startAll('abc')
    await world.talk(a, 10)
    world.crash('c')
    const [d] = await world.startAll('d', { d: { firstStart: true } })
    await world.talk(a, 1)
    expect([d.texts, d.warnings, world.check()]).toEqual([a.texts, [], []])
  })

  test('is void for a member that has run before, which is told to remove it', async () => {
    allowWarnings('TUTTI_FIRST_START')
    const world = new ByzantineWorld(LOGGED)
    await world.startAll()
    for (const name of 'cd') world.crash(name)
    const joining = world.spawn('d', { ...EMPTY, firstStart: true })
    await world.run(2_000)
    expect(world.auditor.lives.get('d#2')!.frames).toEqual([])
    await world.startAll('c')
    expect((await world.until(joining)).warnings).toContain('TUTTI_FIRST_START')
  })
})
