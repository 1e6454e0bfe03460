import type { Group } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings } from '../warnings/warnings.js'

/** A member that returns from a network partition has outdated maps for a while. */

async function start() {
  const sim = new Simulation({ seed: 1 })
  const member = async (name: string) => {
    const group = await sim.join('shop', { name, waiting() {} })
    return { group, map: await ReplicatedMap.open(group, 'data') }
  }
  const [a, b, c] = await sim.until(Promise.all(['a', 'b', 'c'].map(member)))
  await sim.until(Promise.all(Array.from({ length: 100 }, (_, i) => a.map.set(`product ${i}`, 'x'.repeat(20_000)))))
  await sim.until(lock(c.group, 'warm-up', () => runOnce(c.group, 'warm-up')))
  return { sim, a, b, c }
}

const RIGHTS: Record<string, (group: Group, work: () => void) => Promise<unknown>> = {
  'the holder of a lock': (group, work) => lock(group, 'invoices', work),
  'a leader': (group, work) => leader(group, 'invoices', work),
  'the winner of a run': (group, work) => runOnce(group, 'invoices').then(hasWon => hasWon && work()),
}

test.each(Object.keys(RIGHTS))('%s reads what was written while it was away', { tags: 'slow' }, async who => {
  allowWarnings('TUTTI_EXCLUDED')
  const { sim, a, c } = await start()
  const heal = sim.partition(['c'])
  const read: unknown[] = []
  void RIGHTS[who](c.group, () => read.push(c.map.get('last invoice')))
  await sim.run(3_000)
  await sim.until(a.map.set('last invoice', 5))
  heal()
  await sim.runUntil(() => read.length > 0)
  expect(read).toEqual([5])
})

test('a member whose map stays outdated holds up no other claim, and gets the lock once it closes the map', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_EXCLUDED')
  const { sim, a, b, c } = await start()
  const heal = sim.partition(['c'])
  const late = lock(c.group, 'invoices', () => 'c')
  await sim.run(3_000)
  await sim.until(b.map.set('last invoice', 5))
  // The only current copy is now at a host that is silent.
  a.map.close()
  const d = await sim.join('shop', { name: 'd', waiting() {} })
  await sim.run(500)
  sim.crash('b', { isSilent: true })
  heal()
  await sim.runUntil(() => c.group.view.members.some(({ name }) => name === 'd'))
  await sim.run(3_000)

  const first = lock(d, 'invoices', () => 'd')
  expect(await sim.until(Promise.race([late, first]), 1_000)).toBe('d')
  c.map.close()
  expect(await sim.until(late, 1_000)).toBe('c')
})

test('a claim whose turn comes while a merge replaces a map waits for it, and lets others go first', async () => {
  const sim = new Simulation({ seed: 1 })
  const join = (name: string, options = {}) => sim.join('shop', { name, waiting() {}, ...options })
  const [a, b, c] = [await join('a'), await join('b'), await join('c')]
  const map = await sim.until(ReplicatedMap.open(c, 'data'))
  const heal = sim.partition(['d'])
  const d = await join('d', { bytesPerSecondMax: 100_000 })
  const theirs = await sim.until(ReplicatedMap.open(d, 'data'))
  await sim.until(theirs.set('catalogue', 'x'.repeat(300_000)))

  const holders: string[] = []
  const hold = (group: Group) => lock(group, 'invoices', () => void holders.push(`${group.self.name} ${map.size}`))
  void lock(a, 'invoices', async () => {
    while (a.view.members.length < 4) await sim.sleep(10)
    await sim.sleep(500)
  })
  await sim.run(100)
  const late = hold(c)
  await sim.run(100)
  void hold(b)
  await sim.run(100)
  heal()
  await sim.until(late)
  expect(holders).toEqual(['b 0', 'c 1'])
})
