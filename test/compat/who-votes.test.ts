// @module-tag slow

import { describe, expect, test } from 'vitest'
import { loadRelease, THIS_RELEASE } from '../../src/sim/release.js'
import { World } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease } from './release.js'

allowWarnings(...FAULT_WARNINGS)

/** Upgrades replicas with `servers: 3` in that order. Each one that joins writes its name into a map. */
async function upgraded(names: string, order: string, form: object, servers: number | string) {
  const previous = await loadRelease(buildRelease())
  const world = new World({ seed: 3 }, form)
  const maps = {}
  const start = async (name: string, release, options) => {
    void world.spawn(name, options, release.openGroup).then(async group => {
      maps[name] = await release.ReplicatedMap.open(group, 'stock')
      if (release === THIS_RELEASE) await maps[name].set(name, 1)
    })
    await world.run(3_000)
  }
  for (const name of names) await start(name, previous, { servers: 3 })
  await world.until(maps[names[0]].set('before', 1))
  for (const name of order) {
    await world.leave(name)
    await start(name, THIS_RELEASE, { servers })
  }
  const { members } = world.groups[order[0]].view
  const voters = members.filter(({ voter }) => voter).map(({ name }) => name)
  return { world, size: members.length, voters: voters.sort().join(''), keys: [...maps[order[0]].keys()].join() }
}

describe.runIf(hasRelease()).each([{}, { log: { dir: 'log' } }])('with %j', form => {
  test.each(['abc', 'cba'])('three servers upgrade without a change (%s)', async order => {
    const keys = ['before', ...order].join()
    expect(await upgraded('abc', order, form, 3)).toMatchObject({ size: 3, voters: 'abc', keys })
  })

  test.each(['abcde', 'edcba'])('five replicas get a list in the same restart (%s)', async order => {
    const keys = ['before', ...order].join()
    expect(await upgraded('abcde', order, form, 'a,b,c')).toMatchObject({ size: 5, voters: 'abc', keys })
  })

  test('the last of five replicas that keep their number is told to list the servers', async () => {
    const { world, size, voters } = await upgraded('abcde', 'abcde', form, 3)
    expect([size, voters.length, world.waits.e.remedy]).toEqual([4, 3, expect.stringContaining('list the names')])
  })
})
