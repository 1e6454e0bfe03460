import type { JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DirectoryLocator } from '../../../src/services/replica/directory/directory-locator.js'
import { loadRelease } from '../../../src/sim/release.js'
import { buildRelease, hasRelease } from '../../compat/release.js'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'

async function groupOf(names: string, options: JoinOptions = {}): Promise<World> {
  const world = new World({ seed: 3 }, options)
  for (const name of names) await world.until(world.spawn(name))
  return world
}

async function write(world: World, name: string, map = 'prices'): Promise<void> {
  const copy = await world.until(ReplicatedMap.open(world.groups[name], map))
  await world.until(copy.set('tea', 3))
}

/** Adds the only holder of a map, and lets its host die. */
async function loseHolder(world: World): Promise<void> {
  await world.until(world.spawn('holder'))
  await write(world, 'holder')
  world.crash('holder', { isSilent: true })
  await world.run(2_000)
}

async function awaitedAt(world: World, name: string): Promise<readonly string[] | undefined> {
  const states = await world.until(world.groups[name].states())
  return states.find(state => state.name === 'map prices')?.awaited
}

/** Returns a function that names the members whose reports have listed holders since this call. */
function watchReports(): () => string {
  const spy = vi.spyOn(DirectoryLocator.prototype, 'onNotice')
  onTestFinished(() => spy.mockRestore())
  return () => {
    const listing = spy.mock.calls.filter(
      ([, notice]) => notice[0] === 'report' && notice[2].known.some(({ holders }) => holders.length > 0),
    )
    return [...new Set(listing.map(([from]) => from.name))].sort().join('')
  }
}

test('only the three senior members list the holders, and a joiner learns them', async () => {
  const world = await groupOf('abcde')
  await loseHolder(world)
  const reporters = watchReports()
  await world.until(world.spawn('f'))
  expect(await awaitedAt(world, 'f')).toEqual(['holder'])
  expect(reporters()).toBe('abc')
})

test('the next members take over if those three crash together', { tags: 'slow' }, async () => {
  const world = await groupOf('abcdefg')
  await loseHolder(world)
  const reporters = watchReports()
  for (const name of 'abc') world.crash(name)
  await world.untilOne(...'defg')
  await world.until(world.spawn('h'))
  expect(await awaitedAt(world, 'h')).toEqual(['holder'])
  expect(reporters()).toBe('def')
})

test('members that come from another lineage list its holders, although they are junior', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const world = await groupOf('abcd')
  await write(world, 'a', 'stock')
  const heal = world.partition(['x', 'y', 'holder'])
  for (const name of 'xy') await world.until(world.spawn(name))
  await loseHolder(world)
  heal()
  await world.untilOne(...'abcdxy')
  expect(world.groups.x.view.members[0].name).toBe('a')
  expect(await awaitedAt(world, 'a')).toEqual(['holder'])
})

test.runIf(hasRelease()).each([
  ['abc', undefined],
  ['def', undefined],
  ['def', 3],
])(
  'the holders are remembered if %s run the previous release, with votersMax %s',
  { tags: 'slow' },
  async (older, votersMax) => {
    const { openGroup } = await loadRelease(buildRelease())
    const world = new World({ seed: 3 }, { votersMax })
    for (const name of 'abcdef') await world.until(world.spawn(name, {}, older.includes(name) ? openGroup : undefined))
    await loseHolder(world)
    for (const name of 'abcd') {
      await world.leave(name)
      expect(await awaitedAt(world, 'f')).toEqual(['holder'])
    }
  },
)
