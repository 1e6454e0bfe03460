// @module-tag slow

import type { Waiting } from 'tutti'
import { describe, expect, test } from 'vitest'
import { LoggedWorld, namesIn, SeatedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const NAMES = ['a', 'b', 'c']

describe.each(['with', 'without'])('a restart %s seats', kind => {
  /** All three have confirmed a message, and only the log of a has a later one. */
  async function afterPowerCut(): Promise<LoggedWorld> {
    const world = kind === 'with' ? new SeatedWorld() : new LoggedWorld()
    const [a] = await (world instanceof SeatedWorld ? world.found() : world.startThree())
    await world.confirm(a, 'confirmed')
    await world.run(100)
    await world.until(a.group.send('unconfirmed', { durable: false }))
    await world.run(100)
    world.crash('a')
    world.cutPower('b', 'c')
    return world
  }

  test('passes over the best log if that receives nothing', async () => {
    const world = await afterPowerCut()
    const repairs = ['b', 'c'].map(name => world.cut(name, 'a'))
    const fromMs = world.nowMs
    const deaf = world.spawn('a')
    const [b, c] = await world.restart('b', 'c')
    await world.confirm(b, 'next')
    expect(world.nowMs - fromMs).toBeLessThan(6_000)
    expect([namesIn(b), c.texts[0], c.texts.at(-1)]).toEqual([['b', 'c'], 'confirmed', 'next'])
    for (const repair of repairs) repair()
    const a = await deaf
    await world.run(100)
    expect(a.texts).toEqual(b.texts)
  })

  test('passes over the best log if its disk hangs, without waiting for log.timeoutMs', async () => {
    allowWarnings('TUTTI_DISK')
    const world = await afterPowerCut()
    void world.spawn('a', { log: { dir: 'log', timeoutMs: 30_000 } }).catch(() => {})
    await world.run(200)
    world.stall('sync', 'a')
    const fromMs = world.nowMs
    const [b] = await world.restart('b', 'c')
    expect(world.nowMs - fromMs).toBeLessThan(6_000)
    expect(b.texts[0]).toBe('confirmed')
  })

  test('succeeds if each call of the disks takes half a second', async () => {
    const world = await afterPowerCut()
    for (const name of NAMES) world.disk(name, 'log').delayMs = 500
    const remedies: string[] = []
    const waiting = ({ remedy }: Waiting) => remedies.push(remedy)
    const members = await world.until(Promise.all(NAMES.map(name => world.spawn(name, { waiting }))), 45_000)
    await world.until(members[1].group.send('next', { durable: true }), 30_000)
    await world.runUntil(() => members[1].texts.length === 3)
    expect(remedies.join()).toContain('disks are slow')
    expect(members[1].texts).toEqual(['confirmed', 'unconfirmed', 'next'])
  })
})

test('a slow disk gets a vote once, however often the proposer asks for it', async () => {
  const world = new SeatedWorld()
  await world.found()
  await world.run(2_000)
  const disks = NAMES.map(name => world.disk(name, 'log'))
  const bytes = () => disks.flatMap(({ files }) => [...files.values()]).reduce((sum, { length }) => sum + length, 0)
  for (const disk of disks) disk.syncDelayMs = 1_000
  const joining = world.spawn('d')
  await world.run(100)
  const before = bytes()
  await world.run(400)
  expect(bytes()).toBe(before)
  for (const disk of disks) disk.syncDelayMs = 0
  await joining
})
