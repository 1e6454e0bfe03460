import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings, guardedLogger } from '../warnings/warnings.js'

test('after a restart of the servers, a lock waits for a silent host with the only table until its lease has ended', async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS', 'TUTTI_STATE_LOST')
  const sim = new Simulation({ seed: 1 })
  const start = (name: string, voter = true) => sim.join('shop', { name, voter, waiting() {}, logger: guardedLogger() })
  const [, , a, client] = [await start('b'), await start('c'), await start('a'), await start('client', false)]
  await sim.until(ReplicatedMap.open(client, 'stock').then(map => map.set('tea', 3)))
  await sim.until(lock(a, 'job', () => {}))
  await sim.run(100)
  sim.partition(['a'])
  await sim.runUntil(() => client.view.members.length === 3)
  for (const name of 'bc') sim.crash(name)
  const restarted = await start('b')
  await sim.runUntil(() => restarted.view.members.length === 2)
  const granted = lock(restarted, 'job', () => 'granted')
  expect(await sim.until(Promise.race([granted, sim.sleep(1_000).then(() => 'waits')]))).toBe('waits')
  expect(await sim.until(granted, 500)).toBe('granted')
})
