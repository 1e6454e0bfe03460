// @module-tag slow

import { openGroup } from 'tutti'
import { expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { SMALL_NETWORK, World } from '../setup/world.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from './release.js'

/** c is excluded again while its request for the log waits behind a large message. @param old  runs the previous release */
async function expectWholeLog(old?: string): Promise<void> {
  const world = new World(SMALL_NETWORK, { log: { dir: 'log' } })
  for (const name of 'abc')
    await world.add(name, {}, name === old ? (await loadRelease(buildRelease())).openGroup : openGroup)
  const { a, c } = world.groups
  const untilViewOf = (size: number) => world.runUntil(() => a.view.members.length === size, 20_000)
  world.partition(['c'])
  await untilViewOf(2)
  for (let i = 0; i < 40; i++) await world.until(a.send(`${i}`.padEnd(20_000)))
  // Each exclusion ends one of these.
  for (let i = 0; i < 2; i++) c.tell('a', new Uint8Array(1_000_000)).catch(() => {})
  world.heal()
  await untilViewOf(3)
  await world.run(1)
  world.partition(['c'])
  await untilViewOf(2)
  world.heal()
  await world.untilOne('a', 'b', 'c')
  await world.run(500)
  const messagesAt = (name: string) => world.logs[name].filter(line => line.startsWith('a:')).map(line => line.trim())
  expect(messagesAt('c')).toEqual(messagesAt('a'))
  expect(c.stats().exclusions).toBe(2)
  // Whether two answers leave a gap depends on how they interleave. They always leave duplicates.
  const bytesAt = (name: string) =>
    [...world.disk(name, 'log').files.values()].reduce((sum, file) => sum + file.length, 0)
  expect(bytesAt('c')).toBeLessThan(1.2 * bytesAt('a'))
}

test('a request for the log does not outlive its incarnation', () => expectWholeLog())

test.runIf(hasRelease()).each([
  ['provider', 'a'],
  ['joiner', 'c'],
])(`the log is sent only once with a %s of ${PREVIOUS_RELEASE}`, (_, name) => expectWholeLog(name))
