// @module-tag slow

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { CLIENT, type CURRENT, ExportWorld } from '../setup/export-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease } from './release.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED', 'TUTTI_NOT_REPLAYED')

async function previous(): Promise<typeof CURRENT> {
  const { openGroup } = await loadRelease(buildRelease())
  // Both must come from the bundle, or they are two copies of tutti.
  const { exportTo } = createRequire(join(buildRelease(), 'package.json'))('tutti/export')
  return { openGroup, exportTo }
}

/** Three servers of the previous release, whose stream is down and lacks that many messages. */
async function oldGroup(count: number): Promise<ExportWorld> {
  const world = new ExportWorld(1)
  await world.startAll('abc', {}, await previous())
  await world.send('a', 3)
  await world.recover('a')
  await world.stall()
  await world.send('a', count)
  return world
}

async function restart(world: ExportWorld, names: string, release?: typeof CURRENT): Promise<void> {
  for (const name of names) {
    await world.leave(name)
    await world.startAll(name, {}, release)
  }
}

describe.skipIf(!hasRelease())('an export with the previous release', () => {
  test('hands its backlog on in both directions', async () => {
    const world = await oldGroup(5)
    await world.checkpoint()
    await restart(world, 'abc')
    await world.send('a', 3)
    await world.checkpoint()
    await restart(world, 'abc', await previous())
    expect(await world.recover('abc')).toEqual(['flushed', 'flushed', 'flushed'])
    expect([world.stored, world.failures]).toEqual([world.sent, []])
  })

  test('opens a checkpoint of that release', async () => {
    const world = await oldGroup(5)
    await world.checkpoint()
    await world.send('a', 3)
    for (const name of 'abc') world.crash(name, { losesPower: true })
    await world.startAll('abc')
    expect(await world.recover('abc')).toEqual(['flushed', 'flushed', 'flushed'])
    expect([world.stored, world.failures]).toEqual([world.sent, []])
  })

  test.each(['ab', 'abc'])(
    'gets what the old backlogs have dropped, once an upgraded member writes (%s)',
    async names => {
      const world = await oldGroup(50)
      await restart(world, names)
      if (names === 'ab') await restart(world, 'c', await previous())
      expect(await world.recover(names)).toEqual([...names].map(() => 'flushed'))
      await world.send('a', 3)
      await world.recover('c')
      expect(world.stored).toEqual(world.sent)
    },
  )

  test('reports at an upgraded member what an old writer skips', async () => {
    const world = await oldGroup(0)
    await restart(world, 'c')
    await world.send('a', 50)
    expect(await world.recover('c')).toEqual(['ERR_TUTTI_OVERFLOW'])
  })

  test('continues at an old member after a loss that an upgraded writer has announced', async () => {
    const world = await oldGroup(50)
    await world.trim()
    await restart(world, 'ab')
    await restart(world, 'c', await previous())
    expect(await world.recover('ab')).toEqual(Array(2).fill('ERR_TUTTI_OVERFLOW'))
    await world.send('c', 3)
    expect(await world.recover('c')).toEqual(['flushed'])
    expect(world.stored.slice(-13)).toEqual(world.sent.slice(-13))
  })

  test.each([
    ['automatic', 3_000],
    ['manual', undefined],
  ])('pins the log while it is closed, and is named once, with %s checkpoints', async (mode, checkpointBytes) => {
    allowWarnings('TUTTI_LOG_PINNED', 'TUTTI_LOG_LARGE')
    const world = new ExportWorld(1, { servers: 1 })
    await world.startAll('a', { log: { dir: 'log', checkpointBytes } })
    await world.send('a', 1)
    await world.recover('a')
    world.exports.a.close()
    await world.add('b', CLIENT, (await previous()).openGroup)
    for (let i = 0; i < (mode === 'manual' ? 2 : 50); i++) {
      await world.until(world.groups.a.channel('other').send(new Uint8Array(500)))
      if (mode === 'manual') await world.checkpoint()
    }
    const pinned = world.warnings.filter(warning => warning.includes('TUTTI_LOG_PINNED'))
    expect(pinned).toEqual([expect.stringContaining('dropState("export test")')])
  })
})
