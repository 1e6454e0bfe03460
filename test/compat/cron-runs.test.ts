// @module-tag slow

import { type Group, openGroup } from 'tutti'
import { runCoordinator, runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { buildRelease, hasRelease } from './release.js'

const keyOf = (job: string, ms: number) => `${job}:${new Date(ms).toISOString()}`

test.skipIf(!hasRelease())('each cron run happens once while the previous release comes and goes', async () => {
  const release = await loadRelease(buildRelease())
  const sim = new Simulation({ seed: 1 })
  const start = (name: string, open: typeof openGroup) =>
    sim.until(sim.start('jobs', { name, servers: 1, voter: name === 'a' }, open))
  const a = await start('a', openGroup)
  const coordinator = runCoordinator(a)
  const run = (key: string) => coordinator.shouldRun(key, 600_000).finally(() => coordinator.onComplete(key))
  let runs = 0
  /** In the previous release, a coordinator calls `runOnce` with the run's key. */
  const runMany = async (count: number, old?: Group) => {
    for (const end = runs + count; runs < end;) {
      const keys = Array.from({ length: 250 }, () => keyOf('report', runs++))
      const claims = keys.map(key => Promise.all([old && release.runOnce(old, key), run(key)]))
      for (const wins of await sim.until(Promise.all(claims))) expect(wins.filter(Boolean)).toHaveLength(1)
    }
  }
  const first = await start('b', release.openGroup)
  expect(await sim.until(release.runOnce(first, keyOf('daily', 0)))).toBe(true)
  await runMany(250, first)
  await sim.until(first.leave())
  // A feature begins one view after the last member that lacks it.
  await sim.run(3_000)
  await runMany(10_250)
  expect(await sim.until(run(keyOf('daily', 0)))).toBe(false)
  const second = await start('c', release.openGroup)
  expect(await sim.until(release.runOnce(second, keyOf('daily', 0)))).toBe(false)
  await runMany(250, second)
  // Both forget the same keys by the old rule. Otherwise one of them would take the other's win for its own.
  const key = keyOf('daily', 0)
  expect(await sim.until(release.runOnce(second, key))).toBe(true)
  await sim.run(100)
  expect(await sim.until(runOnce(a, key))).toBe(false)
})
