import { TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { damageFile } from '../../../campaigns/damage.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../../warnings/warnings.js'
import { FeedWorld, range, read } from './feed-world.js'

allowWarnings(...FAULT_WARNINGS)

const extentOf = (world, name) => world.groups[name].stats().history

/** The server c is away while more messages follow the first 100. */
async function withAbsentServer(meanwhile = async _ => {}, count = 300) {
  const world = await new FeedWorld().begin()
  await world.publish(100)
  await world.leave('c')
  await meanwhile(world)
  await world.publish(count)
  return world
}

/** What a server has in its own log, which it reads before any other. */
async function numbersAt(world, name, from = 'start') {
  const reader = read(new TopicBus(world.groups[name]).subscribe('line.*', { from }))
  await world.run(2_000)
  return reader.error ?? reader.numbers
}

describe('a returning server', () => {
  test('gets the kept records with their times, and has them after a restart', async () => {
    const world = await withAbsentServer(world => world.run(20_000))
    await world.run(2_000)
    await world.serve('c')
    await world.publish(100)
    world.crash('c')
    await world.serve('c')
    expect(extentOf(world, 'c').index).toBe(0)
    expect(await numbersAt(world, 'c', '15s')).toEqual(range(101, 500))
  })

  test.each([300, 0])('gets them after 340 views and %i messages', { tags: 'slow' }, async count => {
    const visit = async world => {
      for (let i = 0; i < 170; i++) await world.client('pub').then(() => world.leave('pub'))
    }
    const world = await withAbsentServer(visit, count)
    await world.serve('c')
    await world.run(1_000)
    expect(extentOf(world, 'c').index).toBe(0)
    expect(await numbersAt(world, 'c')).toEqual(range(1, 100 + count))
  })

  test('gets a checkpoint if it has no room for them', { tags: 'slow' }, async () => {
    const world = await withAbsentServer()
    allowWarnings('TUTTI_HISTORY_SHORT')
    await world.serve('c', { log: { keepBytes: 50_000 } })
    await world.publish(10)
    expect(extentOf(world, 'c').index).toBeGreaterThan(300)
    expect(await numbersAt(world, 'c')).toEqual(range(1, 410))
  })

  test('gets a checkpoint after all if a kept file is damaged', { tags: 'slow' }, async () => {
    const world = await withAbsentServer()
    for (const name of 'ab') damageFile(world.disk(name, 'log'), world.keptFilesOf(name).at(-3), 'corrupted', 0.5)
    await world.serve('c')
    await world.publish(10)
    expect(extentOf(world, 'c').index).toBeGreaterThan(300)
    expect(await warningsOf('TUTTI_HISTORY_SHORT')).toEqual([expect.stringMatching(/kept\/\d+\.kept is damaged/)])
    world.crash('a')
    await world.run(5_000)
    await world.publish(10)
    expect((await numbersAt(world, 'c')).slice(-30)).toEqual(range(391, 420))
  })
})
