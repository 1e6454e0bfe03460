import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import type { Waiting } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

test('a durable send reports the disks for which it waits', { tags: 'slow' }, async () => {
  const world = new LoggedWorld()
  const [a] = await world.startThree()
  world.stall('sync', 'b', 'c')
  void a.group.send('one', { durable: true })
  const [waiting] = await world.until(once(a.group, 'waiting'), 3_000)
  expect(waiting).toMatchObject({ call: 'send', reason: 'sync', members: ['b', 'c'] })
})

test('durable sends that follow each other without a pause report nothing', { tags: 'slow' }, async () => {
  const world = new LoggedWorld()
  const [a] = await world.startThree()
  world.impair({ delayMs: [20, 20] })
  const reports: Waiting[] = []
  a.group.on('waiting', waiting => reports.push(waiting))
  for (const endMs = world.nowMs + 3_000; world.nowMs < endMs; await world.run(20))
    void a.group.send('x', { durable: true })
  expect(reports).toEqual([])
})

test('a member that still receives the log confirms its message only when a quorum has it on disk', async () => {
  const world = new LoggedWorld()
  const [a, , c] = await world.startThree()
  // The transfer waits for this checkpoint, which never ends.
  void c.group.checkpoint({ data: new PassThrough(), index: 0 })
  world.pause('c', 2_000)
  await world.until(once(c.group, 'excluded'))
  await world.run(1_000)
  expect(a.group.view.members.map(({ voter }) => voter)).toEqual([true, true, false])
  // So a does not learn that the message is safe, and does not log it.
  world.cut('b', 'a')
  let isConfirmed = false
  void c.group.send('early', { durable: true }).then(() => (isConfirmed = true))
  await world.run(100)
  expect([a.texts.includes('early'), isConfirmed]).toEqual([false, false])
  world.heal()
  await world.runUntil(() => isConfirmed)
})

describe('a sender of durable messages in a row', { tags: 'slow' }, () => {
  async function subscribed(seed = 1) {
    const world = new LoggedWorld({ seed })
    const [a, b, c] = await world.startThree()
    for (const text of ['one', 'two', 'three']) await world.confirm(b, text)
    await world.run(100)
    return { world, a, b, c }
  }

  /** How many messages each member sends during `act`, including those to single members. */
  async function sentDuring(world: LoggedWorld, members: Application[], act: () => Promise<void>) {
    const before = members.map(({ group }) => group.stats().messagesOut)
    await act()
    await world.run(100)
    return members.map(({ group }, i) => group.stats().messagesOut - before[i])
  }

  test('gets one answer from each voter without asking, also after a change of the view', async () => {
    const { world, a, b, c } = await subscribed()
    const guest = await world.spawn('guest', { log: undefined, state: undefined })
    await world.run(1_000)
    for (const text of ['four', 'five']) await world.confirm(b, text)
    await world.run(100)
    expect(await sentDuring(world, [a, b, c, guest], () => world.confirm(b, 'six'))).toEqual([1, 1, 1, 0])
  })

  test('causes no answers once it sends plain messages', async () => {
    const { world, a, b, c } = await subscribed()
    await sentDuring(world, [], () => world.fill(b, 5))
    expect(await sentDuring(world, [a, b, c], () => world.fill(b, 5))).toEqual([0, 5, 0])
  })

  test.each(['ab', 'ac', 'bc'])('waits if the disks %s stall', async names => {
    const { world, b } = await subscribed()
    world.stall('sync', ...names)
    expect(await world.isPending(b.group.send('four', { durable: true }))).toBe(true)
  })

  test.each([1, 2, 3, 4])('loses nothing among plain messages, packet loss and a power cut (seed %i)', async seed => {
    const { world, b } = await subscribed(seed)
    world.impair({ loss: 0.15, delayMs: [0, 4] })
    for (let i = 0; i < 12; i++) {
      await world.fill(b, i % 6)
      for (let k = 0; k < 3; k++) await world.confirm(b, `${i}.${k}`)
    }
    world.cutPower('a', 'b', 'c')
    world.impair({ loss: 0 })
    const [a] = await world.restart('a', 'c')
    expect(a.texts.at(-1)).toBe('11.2')
  })
})

describe('a member without a log in a group with logs', () => {
  const GUEST = { log: undefined, state: undefined }

  test('waits for the disks of the voters with a durable send', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_DISK')
    const world = new LoggedWorld()
    await world.startThree()
    const guest = await world.spawn('guest', GUEST)
    const map = (await Promise.all([world.openMap(await world.spawn('d')), world.openMap(guest)]))[1]
    await world.confirm(guest, 'one')
    world.stall('sync', 'a', 'b', 'c')
    expect(await world.isPending(guest.group.send('two', { durable: true }))).toBe(true)
    expect(await world.isPending(map.set('apples', 1))).toBe(true)
  })

  test('causes one change of the view', async () => {
    const world = new LoggedWorld()
    await world.spawn('a')
    const { group } = await world.spawn('guest', GUEST)
    await world.run(1_000)
    expect(group.view.id).toBe(2)
  })

  test('waits for the last member with a log to return', { tags: 'slow' }, async () => {
    const world = new LoggedWorld()
    const a = await world.spawn('a')
    const guest = await world.spawn('guest', GUEST)
    await world.confirm(guest, 'one')
    await world.until(a.group.leave())
    const again = await world.spawn('a')
    await world.confirm(guest, 'two')
    expect(again.texts).toEqual(['one', 'two'])
  })

  test('gives way if it has started before the members with the history', async () => {
    const world = new LoggedWorld()
    await world.confirm(await world.spawn('a'), 'one')
    world.cutPower('a')
    const guest = await world.spawn('guest', GUEST)
    const again = await world.spawn('a')
    await world.runUntil(() => guest.group.view.members.length === 2)
    await world.confirm(guest, 'two')
    expect(again.texts).toEqual(['one', 'two'])
  })

  test('lets servers restart whose logs have no messages yet, while it waits for them', async () => {
    const world = new LoggedWorld()
    await world.startThree()
    world.cutPower('a', 'b', 'c')
    // Two of them also exchange heartbeats.
    const joining = ['guest', 'other'].map(name => world.spawn(name, { ...GUEST, expect: 3 }))
    await world.run(1_000)
    const first = world.spawn('a')
    await world.run(2_000)
    const [a, , guest] = await Promise.all([first, world.spawn('b'), ...joining])
    await world.confirm(guest, 'one')
    await world.run(100)
    expect(a.texts).toEqual(['one'])
  })

  test.each([
    ['a log without messages, once it has a group of its own', {}, 'a'],
    ['a new log, even while it waits', { expect: 2 }, 'd'],
  ])('refuses %s', { tags: 'slow' }, async (_, options, name) => {
    const world = new LoggedWorld()
    await world.startThree()
    world.cutPower('a', 'b', 'c')
    void world.spawn('guest', { ...GUEST, ...options }).catch(() => {})
    await world.run(1_000)
    await expect(world.spawn(name)).rejects.toThrow(/the members of the group keep no logs.*--client/)
  })

  test('sends messages for the log also while it is excluded', { tags: 'slow' }, async () => {
    const world = new LoggedWorld()
    const [a] = await world.startThree()
    const guest = await world.spawn('guest', GUEST)
    world.pause('guest', 2_000)
    await world.until(once(guest.group, 'excluded'))
    await world.until(guest.group.send('one'))
    await world.confirm(a, 'two')
    expect((await world.restart('d'))[0].texts).toEqual(['one', 'two'])
  })

  test('does not begin a map anew that the logs have', { tags: 'slow' }, async () => {
    const world = new LoggedWorld()
    await world.until((await world.openMap(await world.spawn('a'))).set('apples', 3))
    world.cutPower('a')
    const a = await world.spawn('a')
    const guest = await world.spawn('guest', GUEST)
    const opening = ReplicatedMap.open(guest.group, 'stock')
    const [{ remedy }] = await world.until(once(guest.group, 'waiting'), 3_000)
    expect(remedy).toMatch(/no member with a log has opened .* map stock/)
    expect((await world.openMap(a)).get('apples')).toBe(3)
    expect((await world.until(opening)).get('apples')).toBe(3)
  })
})
