import type { JoinOptions } from 'tutti'
import { describe, expect, test } from 'vitest'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED')

/** The messages of each process, with "old" before those that have `replay`. */
const seen = new WeakMap<object, string[]>()

function watch<T extends Pick<Application, 'group'>>(application: T): T {
  const lines = seen.getOrInsert(application, [])
  application.group.on('message', message => lines.push(`${message.replay ? 'old ' : ''}${message.text()}`))
  return application
}

class FlaggedWorld extends LoggedWorld {
  override async spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    return watch(await super.spawn(name, options))
  }

  /** Resolves with the messages that the new process gets. */
  async flagsAfterStart(name: string, options: JoinOptions = {}): Promise<string[]> {
    const application = await this.spawn(name, options)
    await this.run(200)
    return seen.get(application)!
  }

  untilSize({ group }: Application, size: number): Promise<void> {
    return this.runUntil(() => group.view.members.length === size)
  }
}

describe('a running member', () => {
  test('gets the messages that it has missed without replay', async () => {
    const world = new FlaggedWorld()
    const [a, , c] = await world.startThree()
    await world.confirm(a, 'one')
    await world.run(50)
    world.pause('c', 3_000)
    await world.untilSize(a, 2)
    await world.confirm(a, 'two')
    await world.runUntil(() => c.texts.length === 2)
    expect(seen.get(c)).toEqual(['one', 'two'])
  })

  test('gets its messages again with replay after a reset, but not those that take the place of orphans', async () => {
    const world = new FlaggedWorld()
    const [a, , c] = await world.startThree()
    await world.confirm(a, 'one')
    await world.run(50)
    world.stall('write', 'a', 'b')
    c.group.offer('orphan')
    await world.runUntil(() => c.texts.length === 2)
    const connect = world.partition(['c'])
    world.cutPower('a', 'b')
    const [again] = await world.restart('a', 'b')
    await world.confirm(again, 'two')
    connect()
    await world.runUntil(() => c.texts.includes('two'))
    expect(seen.get(c)).toEqual(['one', 'orphan', 'old one', 'two'])
  })

  test('R28: gets what it has missed only once that is on its disk', async () => {
    const world = new FlaggedWorld()
    const [a, , c] = await world.startThree()
    world.pause('c', 3_000)
    await world.untilSize(a, 2)
    await world.confirm(a, 'one')
    world.stall('sync', 'c')
    await world.untilSize(a, 3)
    await world.run(200)
    expect(c.texts).toEqual([])
  })
})

describe('a restarted member', () => {
  /** c has had "one", and has missed "two". */
  async function setUp(stop: (world: FlaggedWorld) => void = () => {}): Promise<FlaggedWorld> {
    const world = new FlaggedWorld()
    const [a, , c] = await world.startThree()
    stop(world)
    await world.confirm(a, 'one')
    await world.runUntil(() => c.texts.length === 1)
    world.cutPower('c')
    await world.untilSize(a, 2)
    await world.confirm(a, 'two')
    return world
  }

  test('R28: has replay up to its last view, although its disk has lost those messages', async () => {
    const world = await setUp(world => world.stall('write', 'c'))
    expect(await world.flagsAfterStart('c')).toEqual(['old one', 'two'])
    world.cutPower('c')
    expect(await world.flagsAfterStart('c')).toEqual(['old one', 'old two'])
  })

  test('has replay for the whole history with a new log, under any name', async () => {
    const world = await setUp()
    for (const name of 'cd')
      expect(await world.flagsAfterStart(name, { log: { dir: 'new' } })).toEqual(['old one', 'old two'])
  })
})

test('a new log has replay for the history of a group that it finds after it has founded its own', async () => {
  const world = new FlaggedWorld()
  const [a] = await world.startThree()
  await world.confirm(a, 'one')
  world.cutPower('c')
  const connect = world.partition(['c'])
  const c = await world.spawn('c', { log: { dir: 'new' } })
  await world.run(200)
  connect()
  await world.runUntil(() => c.texts.length === 1)
  expect(seen.get(c)).toEqual(['old one'])
})

test('a new log has no replay for the messages since its first view, however late they are read', async () => {
  const world = new FlaggedWorld()
  const a = await world.spawn('a')
  await world.confirm(a, 'one')
  const group = await world.member('b', { packetBytes: 512, log: { dir: 'log' } })
  await world.confirm(a, 'two')
  await world.run(50)
  const b = watch({ group })
  await world.run(50)
  expect(seen.get(b)).toEqual(['old one', 'two'])
})

describe('a restarted member of a Byzantine group', () => {
  test.each([
    ['its log', 'log', ['old one', 'two']],
    ['a new log', 'new', ['old one', 'old two']],
  ])('has replay for what it may have had, with %s', { tags: 'slow' }, async (_, dir, expected) => {
    const world = new ByzantineWorld({ log: { dir: 'log', sync: 'never' } })
    const [a, , , d] = await world.startAll()
    await world.run(200)
    a.group.offer('one')
    await world.runUntil(() => d.texts.length === 1)
    world.crash('d', { losesPower: true })
    await world.run(50)
    await world.until(a.group.send('two'))
    const again = watch(await world.until(world.spawn('d', { log: { dir }, reads: false })))
    await world.run(50)
    expect(seen.get(again)).toEqual(expected)
  })
})
