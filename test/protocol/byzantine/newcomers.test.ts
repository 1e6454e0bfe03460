// Changes of members after which the quorum needs a newcomer, or a restart needs the messages from before.

import { describe, expect, test } from 'vitest'
import { certifiedOpenings } from '../../../src/protocol/byzantine/consensus/catch-up.js'
import type { ByzantineStatus } from '../../../src/protocol/byzantine/messages.js'
import { type App, ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('ERR_TUTTI_REMOVED', 'TUTTI_BYZANTINE_MISMATCH')

type List = Readonly<Record<string, string>>

const SETUP = { hasState: true }
const LOGGED = { ...SETUP, log: { dir: 'log' } }
const NEW_D = { ...members, d: 'new d' }
const SEVEN = { ...members, e: 'e', f: 'f', g: 'g' }
const UNREAD = { a: { reads: false }, b: { reads: false }, c: { reads: false }, d: { reads: false } }

const change = (world: ByzantineWorld, apps: readonly App[], list: List) =>
  world.until(Promise.all(apps.map(({ group }) => group.reconfigure({ members: list }))))

const enter = (world: ByzantineWorld, name: string, list: List, firstStart = true) =>
  world.spawn(name, { members: list, host: list[name], firstStart })

const read = (app: App) => app.group.on('message', message => app.texts.push(message.text()))

async function answerOrders(app: App): Promise<void> {
  for await (const event of app.group) {
    if (event.type !== 'message') continue
    app.texts.push(event.text())
    if (event.text() === 'order') await app.group.send('receipt')
  }
}

describe.each([
  ['without logs', SETUP],
  ['with logs', LOGGED],
])('B35: %s, loops that await their sends do not stop', { tags: 'slow' }, (_, setup) => {
  test.each<[string, string, string, List]>([
    ['a group that grows', 'abcd', 'e', SEVEN],
    ['a group that replaces a key while a member is down', 'abd', 'd', NEW_D],
  ])('%s', async (_, names, newcomer, list) => {
    // The replaced member leaves while its loop still awaits a send.
    if (list === NEW_D) allowWarnings('TUTTI_MESSAGES_DROPPED')
    const world = new ByzantineWorld(setup)
    const apps = await world.startAll(names, UNREAD)
    for (const app of apps) answerOrders(app).catch(() => {})
    const joining = enter(world, newcomer, list)
    await world.run(300)
    for (let i = 0; i < 20; i++) apps[0].group.offer('order')
    await change(world, apps, list)
    expect(apps[0].texts.filter(text => text === 'order').length).toBeLessThan(20)
    const fresh = await world.until(joining, 5_000)
    await world.run(500)
    await world.talk(fresh, 1)
    expect([fresh.texts, fresh.errors, world.check()]).toEqual([apps[0].texts, [], []])
  })
})

test('B35: an opening needs the signatures of k + 1 members', () => {
  const listing = (digest: string, rank: number) => ({
    rank,
    status: { opening: { height: 9, digest, length: 1 } } as ByzantineStatus,
  })
  const offers = certifiedOpenings(['planted', 'true', 'true'].map(listing), 9, 1)
  expect(offers.map(({ provider }) => provider)).toEqual([1, 2])
})

test('B36: a newcomer that has no state yet finds its votes after a power cut, and its state after the next', async () => {
  const world = new ByzantineWorld(LOGGED)
  const apps = await world.startAll('abd', UNREAD)
  const [a, b] = apps
  await world.talk(a, 1)
  enter(world, 'd', NEW_D).catch(() => {})
  await change(world, apps, NEW_D)
  await world.talk(a, 3)
  world.crash('new d', { losesPower: true })
  // a and b are too few to admit it again.
  const joining = enter(world, 'd', NEW_D, false)
  await world.talk(a, 1)
  for (const app of [a, b]) read(app)
  await world.until(joining)
  await world.talk(a, 1)
  await world.run(300)
  world.crash('new d', { losesPower: true })
  const fresh = await world.until(enter(world, 'd', NEW_D, false))
  await world.talk(fresh, 1)
  expect([fresh.texts.length, fresh.texts, world.check()]).toEqual([7, a.texts, []])
})

describe('a snapshot that fails', () => {
  async function failingWorld(checkpointBytes?: number) {
    const world = new ByzantineWorld({ checkpointBytes })
    const outage = { isOn: true }
    const apps: App[] = []
    const stateOf = (rank: number) => ({
      snapshot() {
        if (outage.isOn) throw new Error('connection refused')
        return JSON.stringify(apps[rank].texts)
      },
      restore() {},
    })
    const setups = Object.fromEntries([...'abcd'].map((name, rank) => [name, { state: stateOf(rank) }]))
    apps.push(...(await world.startAll('abcd', setups)))
    return { world, apps, outage }
  }

  async function grow() {
    const { world, apps, outage } = await failingWorld()
    const joining = world.spawn('e', { members: SEVEN, firstStart: true, hasState: true })
    await world.talk(apps[0], 1)
    await change(world, apps, SEVEN)
    await world.talk(apps[0], 2)
    return { world, apps, outage, joining }
  }

  test('at the start of an epoch is repeated before later messages, and reported once', async () => {
    allowWarnings('ERR_TUTTI_STATE')
    const { world, apps, outage, joining } = await grow()
    await world.run(1_000)
    outage.isOn = false
    const e = await world.until(joining, 5_000)
    await world.talk(e, 1)
    expect([e.texts.length, e.texts]).toEqual([4, apps[0].texts])
    expect(apps[0].errors.map(({ message }) => message)).toEqual(['state.snapshot failed: connection refused'])
  })

  test('for good holds those messages back for half a minute, and is then given up', { tags: 'slow' }, async () => {
    allowWarnings('ERR_TUTTI_STATE', 'TUTTI_DEGRADED')
    const { world, apps, outage, joining } = await grow()
    let hasJoined = false
    joining.then(() => (hasJoined = true))
    await world.runUntil(() => apps.every(({ texts }) => texts.length === 3), 35_000)
    outage.isOn = false
    await world.run(2_500)
    // A snapshot would now have messages from after the checkpoint.
    expect(hasJoined).toBe(false)
  })

  test('at another checkpoint holds back nothing', { tags: 'slow' }, async () => {
    allowWarnings('ERR_TUTTI_STATE')
    const { world, apps } = await failingWorld(65_536)
    await world.talk(apps[0], 8)
    expect([apps[0].errors.length > 0, apps[0].texts.length]).toEqual([true, 8])
  })
})

test('B37: without `state`, a restart replays the messages from before several changes', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld({ log: { dir: 'log' } })
  const apps = await world.startAll()
  const [a] = apps
  let list = members
  for (const [rank, name] of [...'bcd'].entries()) {
    await world.talk(a, 2)
    list = { ...list, [name]: `new ${name}` }
    await change(world, apps, list)
    apps[rank + 1] = await world.until(enter(world, name, list, false))
  }
  await world.until(a.group.leave())
  const [again] = await world.startAll('a', { a: { members: list } })
  await world.run(100)
  expect([again.texts.length, again.texts, again.group.view.id]).toEqual([6, a.texts, 4])
  expect([...a.warnings, ...again.warnings]).toEqual([])
})

test('B38: members approve a list only while they hear a quorum of it, with the right keys', async () => {
  const world = new ByzantineWorld()
  const apps = await world.startAll()
  const calls = Promise.all(apps.map(({ group }) => group.reconfigure({ members: SEVEN })))
  enter(world, 'e', { ...SEVEN, e: 'another key' }).catch(() => {})
  await world.run(3_000)
  await world.talk(apps[0], 1)
  expect(apps[0].group.view.id).toBe(1)
  expect(world.reports.findLast(({ call }) => call === 'reconfigure')).toMatchObject({ members: ['e', 'f', 'g'] })
  const [f] = await world.until(Promise.all([enter(world, 'f', SEVEN), calls]))
  await world.talk(f, 1)
})

test('B38: a group shrinks only once enough of the remaining members vote again', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld({ members: SEVEN })
  const others = (await world.startAll('abcdefg')).slice(2)
  for (const name of 'ab') {
    world.crash(name)
    world.impair({ loss: 1 }, { to: name })
  }
  const restarts = [...'ab'].map(name => world.spawn(name))
  await world.run(2_000)
  const calls = others.map(({ group }) => group.reconfigure({ members }))
  await world.run(3_000)
  expect(world.reports.findLast(({ call }) => call === 'reconfigure')).toMatchObject({ members: ['a', 'b'] })
  world.heal()
  await world.until(Promise.all([...restarts, ...calls]))
  await world.talk(others[0], 1)
  expect(others[0].group.view.members).toHaveLength(4)
})
