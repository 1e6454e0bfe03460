// @module-tag slow

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Cacheable } from 'cacheable'
import { TopicBus } from 'tutti/bus'
import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { buildRelease, hasRelease } from './release.js'

const KEYS = ['x', 'y']

async function mixedCaches(namespace: string | undefined) {
  const sim = new Simulation({ seed: 1 })
  const { openGroup } = await loadRelease(buildRelease())
  // Both must come from the bundle, or they are two copies of tutti.
  const OldBus = createRequire(join(buildRelease(), 'package.json'))('tutti/bus').TopicBus
  const oldGroup = await sim.until(sim.start('shop', { name: 'a' }, openGroup))
  const group = await sim.until(sim.join('shop', { name: 'b' }))
  const options = { ttl: '1h', tags: true, namespace }
  const old = new Cacheable({ ...options, sync: { qified: new OldBus(oldGroup).cacheable() } })
  const current = new TopicBus(group).cacheable(new Cacheable(options))
  await sim.run(100)
  /** What the old cache and the current one have after the change. */
  const valuesAfter = async (change: Promise<unknown>): Promise<unknown[][]> => {
    await sim.until(change)
    await sim.run(100)
    return [await sim.until(old.primary.getMany(KEYS)), await sim.until(current.getMany(KEYS))]
  }
  return { old, current, valuesAfter }
}

const both = (...values: unknown[]): unknown[][] => [values, values]

describe.skipIf(!hasRelease()).each([undefined, 'users'])('beside the previous release; namespace: %s', namespace => {
  test('sets and deletions pass in both directions', async () => {
    const { old, current, valuesAfter } = await mixedCaches(namespace)
    expect(await valuesAfter(old.set('x', 1))).toEqual(both(1, undefined))
    expect(await valuesAfter(current.set('y', 2, '2h'))).toEqual(both(1, 2))
    expect(Math.round(((await old.getRaw('y'))!.expires! - Date.now()) / 3_600_000)).toBe(2)
    expect(await valuesAfter(current.delete('x'))).toEqual(both(undefined, 2))
    expect(await valuesAfter(old.delete('y'))).toEqual(both(undefined, undefined))
  })

  test('clear and an invalidated tag reach the entries of both releases in both caches', async () => {
    const { old, current, valuesAfter } = await mixedCaches(namespace)
    for (const remove of [() => current.clear(), () => current.tags.invalidateTag('red')]) {
      const tagged = { tags: ['red'] }
      expect(await valuesAfter(Promise.all([old.set('x', 1, tagged), current.set('y', 2, tagged)]))).toEqual(both(1, 2))
      expect(await valuesAfter(remove())).toEqual(both(undefined, undefined))
    }
  })
})
