import type { JoinOptions } from 'tutti'
import { describe, expect, it } from 'vitest'
import { World } from '../setup/world.js'
import { casesInCi } from '../tier.js'

const CLIENT = { voter: false }
/** At this rate, the large message takes four seconds. */
const SLOW = { bytesPerSecondMax: 50_000 }
const LARGE = 'x'.repeat(200_000)
const LOG = { log: { dir: 'log' } }

async function groupOf(options: JoinOptions = {}, names = ['a', 'b', 'c']) {
  const world = new World({ seed: 1 })
  await world.until(Promise.all(names.map(name => world.spawn(name, { ...SLOW, ...options }))))
  await world.run(2_000)
  return world
}

/** Runs a script that joins, sends its name and leaves. Resolves with the lineage that it was in. */
async function visit(world: World, name: string, options: JoinOptions = {}) {
  const group = await world.spawn(name, options)
  await group.send(name)
  await group.leave()
  return group.view.lineage
}

/** Sends the large message from b, and lets a visitor restart it. */
async function restartMessage(world: World) {
  world.groups.b.send(LARGE).catch(() => {})
  await world.run(200)
  await world.until(visit(world, 'first', CLIENT))
  await world.run(300)
}

const hasLarge = (world: World) => world.logs.a.includes(`b: ${LARGE}`)

describe('a message that takes longer than the time between two view changes', () => {
  it.each([
    ['the coordinator', 0, {}, {}],
    ['another member', 1, {}, {}],
    ['a member with causal order', 1, { order: 'causal' }, {}],
    ['the sequencer', 0, { order: 'total' }, {}],
    ['one of the servers', 1, { servers: 3 }, { servers: 3 }],
    ['a server with a log', 1, { servers: 3, ...LOG }, CLIENT],
  ] as const)('arrives from %s while scripts join and leave', async (_, rank, options, scriptOptions) => {
    const world = await groupOf(options)
    const { members, lineage } = world.groups.a.view
    const { name } = members[rank]
    void world.groups[name].send(LARGE)
    void world.groups[name].send('next')
    const visits = []
    let firstWait: (typeof world.waits)[string] | undefined
    for (let i = 0; i < 8; i++) {
      await world.run(900)
      visits.push(visit(world, `script${i}`, scriptOptions))
      firstWait ??= world.waits.script1
    }
    for (const receiver of ['a', 'b', 'c']) {
      const lengths = world.logs[receiver].filter(line => line.startsWith(`${name}: `)).map(line => line.length - 3)
      expect(lengths).toEqual([LARGE.length, 4])
    }
    expect(await world.until(Promise.all(visits))).toEqual(visits.map(() => lineage))
    expect(firstWait).toMatchObject({ call: 'join', reason: 'large-message', members: [name] })
    expect(firstWait?.remedy).toContain(`${name} is sending a large message`)
  })

  it('does not delay the first joiner, or a leaver', async () => {
    const world = await groupOf()
    await restartMessage(world)
    await world.leave('c')
    expect(hasLarge(world)).toBe(false)
    await world.runUntil(() => hasLarge(world), 6_000)
  })

  it.each([
    ['without logs', { servers: 3 }],
    ['with seats', { servers: 3, ...LOG }],
    ['with logs alone', { expect: 3, ...LOG }],
  ])('delays neither the exclusion of a server nor its return, %s', async (_, options) => {
    const world = await groupOf(options)
    await world.until(world.groups.a.send('history'))
    await restartMessage(world)
    world.crash('c')
    await world.untilOne('a', 'b')
    void world.spawn('c', options)
    await world.runUntil(() => world.groups.a.view.members.length === 3)
    expect(hasLarge(world)).toBe(false)
  })

  it('lets a joiner in before the next large message has arrived', async () => {
    const world = await groupOf()
    await restartMessage(world)
    void world.groups.b.send(LARGE)
    void world.spawn('d')
    await world.runUntil(() => world.groups.a.view.members.length === 4)
    expect(world.logs.a.filter(line => line.startsWith('b: '))).toHaveLength(1)
  })

  it('holds nobody up once it makes no progress', async () => {
    const world = await groupOf({ failureTimeoutMs: 30_000 })
    const [, { name }] = world.groups.a.view.members
    void world.groups[name].send(LARGE)
    await world.run(200)
    await world.until(visit(world, 'first', CLIENT))
    world.pause(name, 5_000)
    await world.run(300)
    void world.spawn('d')
    await world.run(4_500)
    expect(world.waits.d.remedy).toContain(`${name} has not agreed to the next view`)
  })
})

describe('a joiner that has waited for a large message for 30 s', { tags: 'slow' }, () => {
  /** The message takes 10 s. */
  it.each([
    ['crashes', { servers: 3 }, false],
    ['leaves', { servers: 3 }, true],
    ['crashes with its log', { servers: 3, ...LOG }, false],
  ])('gets in while a server %s and returns every 5 s', async (_, options, isGraceful) => {
    const world = await groupOf({ ...options, bytesPerSecondMax: 20_000 })
    world.groups.b.send(LARGE).catch(() => {})
    let joinedAtMs = Number.POSITIVE_INFINITY
    const startMs = world.nowMs
    for (let i = 0; i < 9; i++) {
      await world.run(4_000)
      if (i === 1) void world.spawn('client', CLIENT).then(() => (joinedAtMs = world.nowMs))
      if (isGraceful) await world.leave('c')
      else world.crash('c')
      await world.run(1_000)
      await world.until(world.spawn('c', options))
    }
    expect(joinedAtMs - startMs).toBeGreaterThan(30_000)
    expect(joinedAtMs - startMs).toBeLessThan(42_000)
    await world.runUntil(() => hasLarge(world), 30_000)
  })

  /** The message takes 60 s. */
  async function visitedFor(stayMs: number, disturb: (world: World) => unknown = () => {}) {
    const world = await groupOf({ bytesPerSecondMax: 20_000 }, ['a', 'b', 'c', 'd'])
    const message = 'x'.repeat(1_150_000)
    void world.groups.b.send(message)
    const startMs = world.nowMs
    const joinsMs: number[] = []
    disturb(world)
    for (let i = 0; !world.logs.a.includes(`b: ${message}`); i++) {
      expect(world.nowMs - startMs).toBeLessThan(150_000)
      await world.run(i === 0 ? 500 : 9_000)
      void world.spawn(`script${i}`, { ...CLIENT, receive: false }).then(async group => {
        joinsMs.push(world.nowMs - startMs)
        await world.sleep(stayMs)
        await group.leave()
      })
    }
    return joinsMs
  }

  it.each(casesInCi([0, 35_000], [0]))(
    'does not get in when a visitor leaves after %i ms, so the message arrives',
    async stayMs => {
      expect((await visitedFor(stayMs)).filter(atMs => atMs < stayMs + 55_000)).toHaveLength(1)
    },
  )

  it('gets in when an earlier member leaves, and the message still arrives', { tags: 'soak' }, async () => {
    const joinsMs = await visitedFor(35_000, world => world.at(world.nowMs + 40_000, () => world.groups.d.leave()))
    expect(joinsMs.filter(atMs => atMs > 40_000 && atMs < 42_000).length).toBeGreaterThan(3)
  })
})
