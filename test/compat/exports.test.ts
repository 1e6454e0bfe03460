// @module-tag slow

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { exportTo } from 'tutti/export'
import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { type CURRENT, ExportWorld, textOf } from '../setup/export-world.js'
import { HERE } from '../setup/namesakes.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { installArchive } from './archives.js'
import { buildRelease, hasRelease } from './release.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_MESSAGES_REMOVED', 'TUTTI_NOT_REPLAYED')

const FLUSHED = ['flushed', 'flushed', 'flushed']
const range = (from: number, end: number): number[] => Array.from({ length: end - from }, (_, i) => from + i)

async function previous(): Promise<typeof CURRENT> {
  const { openGroup } = await loadRelease(buildRelease())
  // Both must come from the bundle, or they are two copies of tutti.
  return { openGroup, exportTo: createRequire(join(buildRelease(), 'package.json'))('tutti/export').exportTo }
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
    expect(await world.recover('abc')).toEqual(FLUSHED)
    expect([world.stored, world.failures]).toEqual([world.sent, []])
  })

  test.each(['ab', 'abc'])('gets what the old backlogs have dropped from the history (%s)', async names => {
    const world = await oldGroup(50)
    await restart(world, names)
    if (names === 'ab') await restart(world, 'c', await previous())
    expect(await world.recover('abc')).toEqual(FLUSHED)
    expect([world.stored, world.failures]).toEqual([world.sent, []])
  })
})

describe('an export in the logs of 0.10', () => {
  /** The stream has what it had when the servers were killed. */
  async function resumed(archive: string): Promise<ExportWorld> {
    const world = new ExportWorld(1)
    const entries = JSON.parse(readFileSync(`${installArchive(world, archive)}/stream.json`, 'utf8'))
    for (const [token, number] of entries)
      world.stream.messages.push({ token: BigInt(token), from: 'a', data: Buffer.from(textOf(number)) })
    await world.startAll('abc')
    expect(await world.recover('abc')).toEqual(FLUSHED)
    return world
  }

  test.each([
    ['continues with the backlog of a checkpoint', 'export-backlog', 12],
    ['gets from the history what that backlog has dropped', 'export-dropped', 57],
  ])('%s', async (_, archive, count) => {
    const world = await resumed(archive)
    expect([world.stored, world.failures]).toEqual([range(0, count), []])
  })

  test('continues after the messages that the writer has skipped', async () => {
    const world = await resumed('export-skipped')
    await world.send('a', 2)
    expect(await world.recover('abc')).toEqual(FLUSHED)
    expect([world.stored, world.failures]).toEqual([[...range(0, 4), ...range(44, 57), ...world.sent], []])
  })

  test('takes records without a check by the tag of their channel', async () => {
    const world = new ExportWorld(1, { servers: 1 })
    installArchive(world, 'unchecked-channel')
    const group = await world.until(world.spawn('a'))
    await world.until(exportTo(group.channel(HERE), world.stream).flush())
    expect(world.stream.texts).toEqual(['of old'])
  })
})
