// @module-tag slow

// A server of release 0.11 keeps only the maps that it has open, and does not know the notice that ends a kept one.

import { describe, expect, test } from 'vitest'
import { loadRelease, THIS_RELEASE } from '../../src/sim/release.js'
import { servers } from '../services/replica/shop.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease } from './release.js'

allowWarnings(...FAULT_WARNINGS)

async function shop() {
  const previous = await loadRelease(buildRelease())
  const { sim, groups, join, reports } = servers()
  const releases = {}
  const start = (name: string, release = THIS_RELEASE, options = {}) => {
    releases[name] = release
    return join(name, options, release.openGroup)
  }
  const restart = async (name: string, release = THIS_RELEASE) => {
    await sim.until(groups[name].leave())
    await start(name, release)
    await sim.run(500)
  }
  const open = (name: string, map = 'stock') => sim.until(releases[name].ReplicatedMap.open(groups[name], map))
  const holders = async (name: string) => {
    await sim.run(200)
    return (await sim.until(groups[name].states())).map(({ holders }) => holders.toSorted().join(''))
  }
  const losses = () => reports.filter(report => /STATE|POSSIBLE_LOSS/.test(report))
  return { sim, previous, groups, start, restart, open, holders, losses }
}

describe.skipIf(!hasRelease())('with `servers` and no logs', () => {
  test('the servers keep a map from the end of the upgrade on', async () => {
    const { sim, previous, groups, start, restart, open, holders, losses } = await shop()
    await Promise.all([...'abc'].map(name => start(name, previous)))
    await start('x', THIS_RELEASE, { voter: false })
    await sim.until((await open('x')).set('pears', 7))
    for (const name of 'ab') await restart(name)
    expect(await holders('a')).toEqual(['x'])
    await restart('c')
    expect(await holders('a')).toEqual(['abcx'])
    await sim.until(groups.x.leave())
    expect([(await open('b')).get('pears'), losses()]).toEqual([7, []])
  })

  test('a client of 0.11 reads and writes a kept map, which outlasts its visit', async () => {
    const { sim, previous, groups, start, open, holders, losses } = await shop()
    await Promise.all([...'abc'].map(name => start(name)))
    await start('x', THIS_RELEASE, { voter: false })
    await sim.until((await open('x')).set('pears', 7))
    await sim.until(groups.x.leave())
    await start('old', previous, { voter: false })
    await sim.until((await open('old')).increment('pears'))
    const { dropped } = groups.old.stats()
    ;(await open('a')).close()
    await sim.run(200)
    expect(groups.old.stats().dropped).toEqual(dropped)
    await sim.until(groups.old.leave())
    expect(await holders('a')).toEqual(['abc'])
    expect([(await open('b')).get('pears'), losses()]).toEqual([8, []])
  })
})
