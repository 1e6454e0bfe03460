import { once } from 'node:events'
import type { Group } from 'tutti'
import { lock } from 'tutti/lock'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

async function world() {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'], { quorumMin: 1 })
  await sim.until(Promise.all(groups.map(group => lock(group, 'other', () => {}))))
  const attempt = (group: Group, ms = 0, name = 'report') =>
    lock(group, name, async lease => lease !== null && sim.sleep(ms).then(() => true), { ifAvailable: true })
  const hold = async (group: Group, name = 'report') => {
    const release = new AbortController()
    const held = lock(group, name, ({ signal }) => once(signal, 'abort'), release)
    await sim.run(100)
    return () => {
      release.abort()
      return sim.until(held)
    }
  }
  return { sim, groups, attempt, hold }
}

test('the function gets null while the lock is held, also at the holder, and a lease right afterwards', async () => {
  const { sim, groups, attempt, hold } = await world()
  const release = await hold(groups[1])
  expect(await sim.until(Promise.all(groups.map(group => attempt(group))))).toEqual([false, false, false])
  await release()
  for (let i = 0; i < 3; i++) expect(await sim.until(attempt(groups[1]))).toBe(true)
})

test('of simultaneous calls one gets the lock, and the others do not wait for it', { tags: 'slow' }, async () => {
  const { sim, groups, attempt } = await world()
  const results: boolean[] = []
  for (const group of [...groups, ...groups]) void attempt(group, 1_000).then(result => results.push(result))
  await sim.run(1_500)
  expect(results).toEqual([false, false, false, false, false, true])
  expect(await sim.until(attempt(groups[2]))).toBe(true)
})

test('steady calls do not keep each other from a lock that has become free', { tags: 'slow' }, async () => {
  const { sim, groups, attempt, hold } = await world()
  const release = await hold(groups[0])
  let wins = 0
  const poll = async (group: Group) => {
    while (wins === 0) if (await attempt(group)) wins++
  }
  const polls = Promise.all([...groups, ...groups, ...groups].map(poll))
  await sim.run(20)
  await release()
  await sim.until(polls, 20)
})

test('a lock whose holder is out of the view is available, once its lease has ended', async () => {
  const { sim, groups, attempt, hold } = await world()
  await hold(groups[2])
  sim.crash('c', { isSilent: true })
  await sim.runUntil(() => groups[0].view.members.length === 2)
  const results = await sim.until(Promise.all([attempt(groups[0], 100), attempt(groups[1], 100)]))
  expect(results.sort()).toEqual([false, true])
})

test('42 and "42" are one lock', async () => {
  const { sim, groups, attempt } = await world()
  const results = Promise.all([attempt(groups[0], 500, '42'), attempt(groups[1], 500, 42 as never)])
  expect((await sim.until(results)).sort()).toEqual([false, true])
})

test('without a quorum the call waits until its signal aborts', { tags: 'slow' }, async () => {
  const { sim, groups, hold } = await world()
  await hold(groups[0])
  sim.partition(['c'])
  const cancel = new AbortController()
  sim.at(sim.nowMs + 300, () => cancel.abort())
  const call = lock(groups[2], 'report', () => 'called', { ifAvailable: true, signal: cancel.signal })
  await expect(sim.until(call)).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
  await expect(lock(groups[0], 'report', () => {}, { ifAvailable: 1 as never })).rejects.toThrow('true or false')
})
