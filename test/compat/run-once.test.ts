// @module-tag slow

import type { Group } from 'tutti'
import { expect, test } from 'vitest'
import { loadRelease, type Release, THIS_RELEASE } from '../../src/sim/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease } from './release.js'

allowWarnings(...FAULT_WARNINGS)

function worldOf(options: object) {
  const sim = new Simulation({ seed: 1 })
  async function start(name: string, release: Release) {
    const group: Group = await sim.launch(name, 'shop', { name, ...options }, release.openGroup)
    return (key: number) => release.runOnce(group, `invoice ${key}`)
  }
  async function fill(claim: (key: number) => Promise<boolean>, from: number): Promise<void> {
    for (let first = from; first < from + 10_500; first += 500)
      await sim.until(Promise.all(Array.from({ length: 500 }, (_, i) => claim(first + i))))
  }
  return { sim, start, fill }
}

test.runIf(hasRelease())('a log of the previous release forgets the keys that it has forgotten', async () => {
  const { sim, start, fill } = worldOf({ servers: 1, log: { dir: 'log' } })
  await fill(await sim.until(start('a', await loadRelease(buildRelease()))), 0)
  sim.crash('a')
  const claim = await sim.until(start('a', THIS_RELEASE))
  expect([await sim.until(claim(500)), await sim.until(claim(499))]).toEqual([false, true])
})

test.runIf(hasRelease())('a member of the previous release takes a large table, and hands it on', async () => {
  const { sim, start, fill } = worldOf({ servers: 3 })
  const [a] = await sim.until(Promise.all([...'abc'].map(name => start(name, THIS_RELEASE))))
  await fill(a, 0)
  sim.crash('c')
  const old = await sim.until(start('c', await loadRelease(buildRelease())))
  expect([await sim.until(old(0)), await sim.until(old(-1))]).toEqual([false, true])
  await sim.run(1_000)
  const wins = async (claim: typeof a) => [await sim.until(claim(-1)), await sim.until(claim(501))]
  expect([await wins(a), await wins(old)]).toEqual([
    [false, false],
    [false, false],
  ])
  for (const name of 'ab') {
    sim.crash(name)
    expect(await wins(await sim.until(start(name, THIS_RELEASE)))).toEqual([false, false])
    await sim.run(2_000)
  }
  expect(await sim.until(old(500))).toBe(true)
})
