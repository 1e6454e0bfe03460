import type { JoinOptions } from 'tutti'
import { describe, expect, test } from 'vitest'
import { World } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

async function started(names: string, common: JoinOptions): Promise<World> {
  const world = new World({}, common)
  for (const name of names) await world.add(name)
  return world
}

const warned = ({ warnings }: World, code: string): string =>
  warnings
    .flatMap(line => (line.includes(` ${code}: `) ? line.split(' ')[0] : []))
    .sort()
    .join('')

describe('a group that outgrows its stated majority', { tags: 'slow' }, () => {
  test.each<[string, JoinOptions, string]>([
    ['ab', { servers: 1 }, 'ab'],
    ['abcd', { quorumMin: 2 }, 'abcd'],
    ['abcd', { quorumMin: 2, votersMax: 3 }, ''],
    ['ab', { servers: 1, log: { dir: 'log' } }, ''],
    ['ab', {}, ''],
  ])('%s with %j warns at %j', async (names, options, expected) => {
    allowWarnings('TUTTI_OUTGROWN')
    const world = await started(names, options)
    await world.run(61_000)
    expect(warned(world, 'TUTTI_OUTGROWN')).toBe(expected)
  })

  test('does not warn during a rolling deployment, even if the next member is always there early', async () => {
    const world = await started('ax', { servers: 1 })
    await world.run(35_000)
    await world.add('y')
    await world.leave('a')
    await world.run(35_000)
    await world.leave('x')
    await world.run(61_000)
    expect(warned(world, 'TUTTI_OUTGROWN')).toBe('')
  })
})
