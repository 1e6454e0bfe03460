// @module-tag slow

import type { JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { openGroup } from '../../src/group/open-group.js'
import { Simulation } from '../setup/any-hosts.js'
import { membersOf } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

/** A member stalls or dies during a transfer that takes about six seconds. */

const STATE = 'x'.repeat(300_000)
const SLOW = { bytesPerSecondMax: 50_000, failureTimeoutMs: 400, waiting() {} }
const WITH_STATE: JoinOptions = {
  state: {
    snapshot: () => STATE,
    restore: async chunks => {
      for await (const _ of chunks);
    },
  },
}

/** Resolves five seconds into the transfer to the member `joiner`. */
async function transfer(names: string, more: JoinOptions) {
  const sim = new Simulation({ seed: 1 })
  const options = { ...SLOW, ...more }
  const [a] = await membersOf(sim, [...names], options)
  if (!more.state) await sim.until((await sim.until(ReplicatedMap.open(a, 'sessions'))).set('all', STATE))
  const left: string[] = []
  a.on('message', () => {}).on('view', (_, change) => left.push(...change.left.map(({ name }) => name)))
  let isLoaded = false
  const load = async () => {
    const joiner = await sim.start('orders', { ...options, name: 'joiner', packetBytes: 512 }, openGroup)
    if (!more.state) await ReplicatedMap.open(joiner, 'sessions')
    isLoaded = true
  }
  const loaded = load()
  await sim.run(5_000)
  expect(isLoaded).toBe(false)
  return { sim, left, loaded }
}

describe('a member that is loading', () => {
  test.each<[string, string, JoinOptions]>([
    ['a map', 'ab', {}],
    ['a map as a follower', 'abc', { votersMax: 3 }],
    ["the application's state", 'ab', WITH_STATE],
  ])('%s outlasts a stall beyond the timeout, and not once it has loaded', async (_, names, options) => {
    allowWarnings('TUTTI_EXCLUDED')
    const { sim, left, loaded } = await transfer(names, options)
    sim.pause('joiner', 750)
    await sim.until(loaded, 9_000)
    expect(left).toEqual([])

    await sim.run(1_000)
    sim.pause('joiner', 750)
    await sim.run(750)
    expect(left).toEqual(['joiner'])
  })

  test.each([
    ['process', false, 300],
    ['host', true, 1_100],
  ])('is excluded if its %s dies', async (_, isSilent, withinMs) => {
    const { sim, left } = await transfer('ab', {})
    sim.crash('joiner', { isSilent })
    await sim.run(withinMs)
    expect(left).toEqual(['joiner'])
  })
})
