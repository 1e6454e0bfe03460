import type { Group, JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { ServedWorld } from '../../setup/served-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const log = { dir: 'log', checkpointBytes: 3_000, keepBytes: 0 }
const gap = (remedy: string) => ({ code: 'ERR_TUTTI_REPLAY_INCOMPLETE', message: expect.stringContaining(remedy) })

async function count(world: LoggedWorld, application: Application): Promise<void> {
  const map = await world.openMap(application)
  for (let i = 0; i < 300; i++) await world.until(map.set('n', i))
}

describe('a member without `state`, behind the checkpoint of a member with it,', () => {
  async function loop(group: Group): Promise<void> {
    for await (const _ of group);
  }

  test.each<[string, (group: Group, world: LoggedWorld) => unknown, number]>([
    ['gets an error if it has a listener', group => group.on('message', () => {}), 1],
    ['gets an error if it reads batches', group => group.on('batch', () => {}), 1],
    ['gets an error if it has a loop', loop, 1],
    [
      'gets an error if its listener for messages follows that for views',
      (group, world) => group.on('view', () => {}) && world.sleep(500).then(() => group.on('message', () => {})),
      1,
    ],
    ['gets no error if it reads no messages', group => group.on('view', () => {}), 0],
  ])('%s', async (_, read, expected) => {
    allowWarnings('TUTTI_MESSAGES_DROPPED')
    const world = new LoggedWorld()
    const a = await world.spawn('a', { log })
    for (let i = 0; i < 4; i++) {
      await world.run(100)
      await world.fill(a, 20)
    }
    const group = await world.member('b', { packetBytes: 512, log })
    const errors: unknown[] = []
    group.on('error', error => errors.push(error))
    read(group, world)
    await world.run(1_500)
    expect(errors).toMatchObject(Array(expected).fill(gap('Pass the option `state`')))
  })

  test('gets no error if the checkpoint replaces only messages that it has had', { tags: 'slow' }, async () => {
    const world = new LoggedWorld()
    const [a] = [await world.spawn('a', { log }), await world.spawn('b', { log })]
    const c = await world.spawn('c', { log, state: undefined })
    await world.confirm(a, 'one')
    await world.run(100)
    const connect = world.partition(['c'])
    await count(world, a)
    connect()
    await world.run(5_000)
    await world.confirm(a, 'two')
    await world.runUntil(() => c.texts.includes('two'))
    expect([c.texts, c.errors]).toEqual([['one', 'two'], []])
  })
})

describe('a member with a log that returns to dedicated servers', () => {
  const options: JoinOptions = { servers: 3, log, state: undefined }

  async function setUp(work: (world: ServedWorld, client: Application) => Promise<unknown>) {
    const world = new ServedWorld()
    const servers = await world.serve()
    const [client, reader] = [await world.client('x'), await world.spawn('r', options)]
    await world.run(100)
    const connect = world.partition(['r'])
    await world.runUntil(() => client.group.view.members.length === 4)
    await work(world, client)
    connect()
    await world.run(5_000)
    await world.confirm(client, 'last')
    await world.runUntil(() => reader.texts.includes('last'))
    expect(servers.flatMap(({ errors }) => errors)).toEqual([])
    return { world, reader }
  }

  test('gets an error for the messages that they have dropped, and so does its next process', {
    tags: 'slow',
  }, async () => {
    const { world, reader } = await setUp((world, client) => world.trims(client, 'abc'))
    expect(reader.texts.length).toBeLessThan(60)
    expect(reader.errors).toMatchObject([gap('in a map')])
    await world.until(reader.group.leave())
    const again = await world.spawn('r', options)
    await world.run(100)
    expect(again.errors).toMatchObject([gap('in a map')])
  })

  test('gets no error if only a map has changed', { tags: 'slow' }, async () => {
    const { reader } = await setUp(count)
    expect([reader.texts, reader.errors]).toEqual([['last'], []])
  })
})

describe('a member of a Byzantine group that restarts from a checkpoint without `state`', () => {
  test.each([
    ['gets an error before the next message', true],
    ['gets no error if the group uses only maps', false],
  ])('%s', { tags: 'slow' }, async (_, hasMessages) => {
    const world = new ByzantineWorld({ log: { dir: 'log' }, checkpointBytes: 65_536 })
    const apps = await world.startAll()
    const [map] = await world.until(Promise.all(apps.map(({ group }) => ReplicatedMap.open(group, 'stock'))))
    for (let i = 0; i < 40; i++) await world.until(hasMessages ? apps[0].group.send('x') : map.set('n', i))
    await world.run(200)
    world.crash('d')
    const d = await world.until(world.spawn('d'))
    await world.until(hasMessages ? apps[0].group.send('y') : map.set('n', 0))
    await world.run(200)
    expect(d.errors).toMatchObject(hasMessages ? [gap('`state`')] : [])
  })
})
