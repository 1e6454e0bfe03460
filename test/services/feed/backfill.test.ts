import { TopicBus } from 'tutti/bus'
import { observe } from 'tutti/observe'
import { describe, expect, test } from 'vitest'
import { damageFile } from '../../../campaigns/damage.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../../warnings/warnings.js'
import { FeedWorld, range, read } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)

/** These messages cause several checkpoints. */
const LARGE = { bytes: 2_000 }
const COUNT = 60

const historyOf = (world, name) => world.groups[name].stats().history
const untilWhole = (world, name) => world.runUntil(() => historyOf(world, name).state === 'whole')

/** A consumer has stopped after the first message, and many more have followed. */
async function withBacklog(world = new FeedWorld(), prepare = async _ => {}) {
  await world.begin()
  await prepare(world)
  await world.publish(1)
  const subscription = world.bus.subscribe('line.*', { from: 'start' })
  const { cursor } = (await world.until(subscription.next())).value
  subscription.close()
  await world.publish(COUNT - 1, LARGE)
  return { world, cursor }
}

async function resume(world, from, ms = 1_000) {
  const reader = read((await world.client('consumer')).subscribe('line.*', { from }))
  await world.run(ms)
  return reader
}

async function replaceDisk(world, name) {
  world.crash(name)
  await world.serve(name, { log: { dir: 'new' } })
}

function healthOf(group) {
  let answer = ''
  observe(group)(
    { url: '/healthz', method: 'GET', headers: {} },
    {
      writeHead() {
        return this
      },
      setHeader() {},
      end: text => (answer = String(text).trim()),
    },
  )
  return answer
}

describe('a server with an empty disk', () => {
  test('fetches the history, so that all disks can be replaced', async () => {
    const { world, cursor } = await withBacklog()
    for (const name of 'abc') {
      await replaceDisk(world, name)
      await untilWhole(world, name)
    }
    expect((await resume(world, cursor)).numbers).toEqual(range(2, COUNT))
  })

  test('is not healthy until then, and the others wait for it when they leave', { tags: 'slow' }, async () => {
    const { world, cursor } = await withBacklog()
    world.shape({ bytesPerMs: 30 }, 'c')
    await replaceDisk(world, 'c')
    await world.runUntil(() => world.groups.c.hasQuorum)
    expect(healthOf(world.groups.c)).toMatch(/lacks the history before message \d+, and is fetching it/)
    const begin = world.nowMs
    await world.publish(1)
    expect(world.nowMs - begin).toBeLessThan(500)
    await world.leave('a')
    expect(world.waits.a).toMatchObject({ call: 'leave', reason: 'state', members: ['c'] })
    expect(healthOf(world.groups.c)).toBe('ok')
    await world.serve('a', { log: { dir: 'new' } })
    await replaceDisk(world, 'b')
    expect((await resume(world, cursor, 8_000)).numbers).toEqual(range(2, COUNT + 1))
  })

  test('that makes no progress lets another one leave, which says what may be lost', { tags: 'slow' }, async () => {
    const { world } = await withBacklog()
    await world.leave('b')
    await world.serve('b', { log: { keepBytes: 0 } })
    const files = [...world.disk('a', 'log').files].filter(([path]) => path.startsWith('kept/'))
    for (const [, file] of files)
      file.read = () => {
        throw Object.assign(new Error('EMFILE'), { code: 'EMFILE' })
      }
    allowWarnings('EMFILE')
    await replaceDisk(world, 'c')
    await world.leave('a')
    expect(await warningsOf('TUTTI_HISTORY_SHORT')).toEqual([
      expect.stringMatching(/messages 1 to \d+ may be only in log/),
    ])
  })
})

describe('while a server fetches the history', { tags: 'slow' }, () => {
  async function fetchSlowly(world, ...names) {
    for (const name of names) world.shape({ bytesPerMs: 30 }, name)
    await Promise.all(names.map(name => world.serve(name, { servers: 2 + names.length })))
    await world.run(500)
  }

  test('one that has nothing for it leaves at once', async () => {
    const { world } = await withBacklog()
    await fetchSlowly(world, 'd', 'e')
    // Their providers may have had different checkpoints.
    const [other, leaver] = ['d', 'e'].sort((a, b) => historyOf(world, a).index - historyOf(world, b).index)
    await world.leave(leaver)
    expect(world.waits[leaver]?.remedy ?? '').not.toMatch(/fetching the history/)
    expect(historyOf(world, other).state).toBe('fetching')
  })

  test('the leader makes way for another one, and the last one with the history waits', async () => {
    const { world } = await withBacklog(new FeedWorld(), async world => {
      for (const name of 'abc') await world.leave(name).then(() => world.serve(name, { witness: undefined }))
    })
    await fetchSlowly(world, 'd')
    const leaving = Promise.all([...'abc'].map(name => world.groups[name].leave()))
    await world.runUntil(() => !world.groups.d.view.members.some(({ name }) => name === 'a'))
    expect(historyOf(world, 'd').state).toBe('fetching')
    await world.until(leaving)
    expect(historyOf(world, 'd')).toMatchObject({ index: 0, state: 'whole' })
  })
})

test('a server fetches what it has deleted on a full disk, once it has room again', { tags: 'slow' }, async () => {
  const { world } = await withBacklog(new FeedWorld({ keepBytes: 1e6 }))
  const disk = world.disk('c', 'log')
  disk.bytesMax = disk.files.values().reduce((sum, { length }) => sum + length, 0)
  await world.publish(10, LARGE)
  expect(await warningsOf('TUTTI_HISTORY_SHORT')).toEqual([expect.stringMatching(/disk was full/)])
  await world.leave('c')
  disk.bytesMax = 1e7
  await world.serve('c')
  await world.run(500)
  expect(historyOf(world, 'c')).toMatchObject({ index: 0, state: 'whole' })
})

test('no message is lost if each server falls behind before the last one has fetched its gap', {
  tags: 'slow',
}, async () => {
  const { world, cursor } = await withBacklog()
  for (const name of 'abc') {
    world.crash(name, { losesPower: true })
    await world.publish(30, LARGE)
    await world.serve(name)
  }
  expect((await resume(world, cursor)).numbers).toEqual(range(2, COUNT + 90))
})

test('a damaged kept file is fetched again', { tags: 'slow' }, async () => {
  const { world } = await withBacklog()
  damageFile(world.disk('c', 'log'), world.keptFilesOf('c')[1], 'corrupted', 0.5)
  const reader = read(new TopicBus(world.groups.c).subscribe('line.*', { from: 'start' }))
  await world.run(2_000)
  expect(reader.numbers).toEqual(range(1, COUNT))
  expect(await warningsOf('TUTTI_HISTORY_SHORT')).toEqual([expect.stringMatching(/kept\/\d+\.kept is damaged/)])
  expect(historyOf(world, 'c')).toMatchObject({ index: 0, state: 'whole' })
})

test('overwritten map values are not kept, but retained values are', { tags: 'slow' }, async () => {
  const world = await new FeedWorld().begin()
  await world.publish(1, { retain: true })
  await world.overwrite(120_000)
  const quiet = world.bus.subscribe('line.*', { from: 'now' })
  await world.run(100)
  const { cursor } = quiet
  quiet.close()
  await world.overwrite(120_000)
  await world.publish(1)
  expect(historyOf(world, 'a')).toMatchObject({ index: 0, keptBytes: expect.toSatisfy(bytes => bytes < 30_000) })
  const fromStart = read(world.bus.subscribe('line.*', { from: 'start' }))
  expect([(await resume(world, cursor)).numbers, fromStart.numbers]).toEqual([[2], [1, 2]])
})

describe('a position that the present servers lack', () => {
  const keepLess = async world => {
    allowWarnings('TUTTI_HISTORY_SHORT')
    for (const name of 'bc') await world.leave(name).then(() => world.serve(name, { log: { keepBytes: 30_000 } }))
  }

  test.each(['cursor', 'start'])('waits for the absent server that keeps more: %s', { tags: 'slow' }, async kind => {
    const { world, cursor } = await withBacklog(new FeedWorld(), keepLess)
    await world.leave('a')
    const reader = await resume(world, kind === 'start' ? kind : cursor, 70_000)
    expect(world.waits.consumer).toMatchObject({ call: 'subscribe', reason: 'members', members: ['a'] })
    await world.serve('a')
    await world.run(1_000)
    expect(reader.numbers).toEqual(range(kind === 'start' ? 1 : 2, COUNT))
  })

  test('waits while they lack a part of their retention, and fails when the absent one returns empty', async () => {
    const { world, cursor } = await withBacklog()
    await world.leave('a')
    for (const name of 'bc') {
      await world.leave(name)
      for (const file of world.keptFilesOf(name).slice(0, 5)) damageFile(world.disk(name, 'log'), file, 'deleted', 0)
    }
    await Promise.all([...'bc'].map(name => world.serve(name)))
    const reader = await resume(world, cursor, 3_000)
    expect(reader.error).toBeUndefined()
    expect(healthOf(world.groups.b)).toMatch(/waits for an absent server/)
    await world.serve('a', { log: { dir: 'new' } })
    await world.run(2_000)
    expect(reader.error.message).toMatch(/No server has those messages/)
    expect([...'abc'].map(name => historyOf(world, name).state)).toEqual(['whole', 'whole', 'whole'])
  })

  test.each([
    [{ keepBytes: 30_000 }, true, /reached log.keepBytes/],
    [{ keepBytes: 30_000 }, false, /reached log.keepBytes/],
    [{ keepMs: 3_000 }, true, /older than log.keepMs/],
    [{ keepMs: 3_000 }, false, /older than log.keepMs/],
  ])('fails at once beside a dead server with the same limits %o, cause noted: %s', async (limits, isNoted, cause) => {
    allowWarnings('TUTTI_HISTORY_SHORT')
    const { world, cursor } = await withBacklog(new FeedWorld(limits))
    world.crash('a')
    await world.run(5_000)
    await world.publish(30, LARGE)
    for (const name of 'bc') {
      world.crash(name)
      // Release 0.11 does not note why a history begins.
      const { files } = world.disk(name, 'log')
      if (!isNoted) for (const path of files.keys()) if (path.startsWith('kept/begins-')) files.delete(path)
    }
    await Promise.all([...'bc'].map(name => world.serve(name)))
    expect((await resume(world, cursor, 500)).error).toMatchObject({
      code: 'ERR_TUTTI_CURSOR',
      message: expect.stringMatching(cause),
    })
  })
})

test('a start at a time skips nothing if one clock is behind', async () => {
  const world = new FeedWorld()
  for (const name of ['a', 'b', 'c', 'publisher', 'one', 'two'])
    world.setClock(name, name === 'c' ? 1e12 - 600_000 : 1e12)
  await world.begin()
  const buses = [await world.client('one'), await world.client('two')]
  const from = new Date(1e12 + world.nowMs)
  await world.publish(3)
  await world.run(2_000)
  const readers = buses.map(bus => read(bus.subscribe('line.*', { from })))
  await world.run(1_000)
  expect(readers.map(({ numbers }) => numbers)).toEqual([range(1, 3), range(1, 3)])
})

test('after a re-form, the error gives the last cursor that both histories share', async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const world = await new FeedWorld().begin()
  const before = read(world.bus.subscribe('line.*', { from: 'start' }))
  await world.publish(5)
  world.partition(['c'])
  await world.publish(3)
  for (const name of ['a', 'b', 'publisher']) world.crash(name, { isSilent: true })
  world.heal()
  await world.run(6_000)
  world.groups.c.reform()
  await Promise.all([...'ab'].map(name => world.serve(name, { log: { dir: 'new' } })))
  world.bus = await world.client('publisher')
  await world.publish(2)
  const [, from] = /from: '(.+)'/.exec((await resume(world, before.cursor)).error.message)
  const after = read(world.bus.subscribe('line.*', { from }))
  await world.run(500)
  expect(after.numbers).toEqual([9, 10])
})

test('a subscription reports silence under its own name, and no page that is still arriving', async () => {
  const world = await new FeedWorld({ checkpointBytes: Infinity }).begin()
  await world.publish(20, { bytes: 20_000 })
  const [slow, unanswered] = [await world.client('slow'), await world.client('unanswered')]
  world.shape({ bytesPerMs: 125 }, 'slow')
  const reader = read(slow.subscribe('line.*', { from: 'start' }))
  await world.runUntil(() => reader.numbers.length === 20)
  expect(world.waits.slow).toBeUndefined()
  for (const name of 'abc') world.disk(name, 'log').delayMs = 2_800
  read(unanswered.subscribe('line.*', { from: 'start' }))
  await world.run(2_700)
  expect(world.waits.unanswered.call).toBe('subscribe')
})
