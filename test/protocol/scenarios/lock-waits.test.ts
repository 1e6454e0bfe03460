import { lock } from 'tutti/lock'
import { expect, test } from 'vitest'
import { Cluster } from './cluster.js'

test('a lock that waits for voters does not blame its last holder', async () => {
  const cluster = new Cluster(1, { quorumMin: 3 })
  const { sim, groups, waits } = cluster
  for (const name of 'abc') await cluster.add(name)
  await sim.until(lock(groups.a, 'import', () => {}))
  await sim.until(new Promise(held => void lock(groups.c, 'import', () => new Promise(() => held(true)))))
  cluster.crash('c', true)
  for (const name of ['export', 'import']) {
    await sim.run(3_000)
    void lock(groups.a, name, () => {})
  }
  await sim.run(3_000)
  expect(waits.a).toMatchObject({ reason: 'voters' })
})
