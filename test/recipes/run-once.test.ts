import type { RunCoordinator } from 'node-cron'
import type { Group } from 'tutti'
import { runCoordinator, runOnce } from 'tutti/run-once'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

test('each key is for one member', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'])
  for (let key = 0; key < 20; key++) {
    const claims = groups.map(group => runOnce(group, `report ${key}`))
    expect((await sim.until(Promise.all(claims))).filter(Boolean)).toHaveLength(1)
  }
})

test('a member that joins between two claims knows the first one', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  // From here on b remembers the claims of the others.
  const coordinator: RunCoordinator = runCoordinator(b)
  expect(await sim.until(runOnce(a, 'report'))).toBe(true)
  const c = await sim.join('orders', { name: 'c', packetBytes: 512 })
  const late = runCoordinator(c)
  await sim.run(100)
  sim.crash('a')
  expect(await sim.until(late.shouldRun('report', 30_000))).toBe(false)
  expect(await sim.until(Promise.resolve(coordinator.shouldRun('report', 30_000)))).toBe(false)
})

test('a member that was excluded or merged during its claim learns the result', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_EXCLUDED', 'TUTTI_WAITING')
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c'])
  await sim.until(Promise.all(groups.map(group => runOnce(group, 'first'))))
  sim.partition(['a', 'b'], ['c'])
  const early = runOnce(groups[2], 'lost before')
  await sim.run(5_000)
  const late = ['alone', 'claimed'].map(key => runOnce(groups[2], key))
  expect(await sim.until(runOnce(groups[0], 'claimed'))).toBe(true)
  sim.heal()
  expect(await sim.until(Promise.all([early, ...late]))).toEqual([true, true, false])
  expect(await sim.until(runOnce(groups[0], 'alone'))).toBe(false)
})

test('a call without a quorum ends with its signal', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_WAITING')
  const sim = newWorld()
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  await sim.until(runOnce(a, 'first'))
  for (const { self } of [b, c]) sim.crash(self.name, { isSilent: true })
  await sim.run(3_000)
  const controller = new AbortController()
  const claim = runOnce(a, 'second', controller)
  await sim.run(3_000)
  controller.abort()
  await expect(claim).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
  await expect(runOnce(a, 'third', controller)).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
})

test('with `keepMs: 0`, the members remember the last 10,000 keys', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const claims = Array.from({ length: 10_001 }, (_, key) => runOnce(a, `report ${key}`, { keepMs: 0 }))
  expect((await sim.until(Promise.all(claims))).every(Boolean)).toBe(true)
  expect(await sim.until(runOnce(b, 'report 1'))).toBe(false)
  expect(await sim.until(runOnce(b, 'report 0'))).toBe(true)
})

test('a frequent cron job pushes out no other key, also in a replay of the log', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const start = () => sim.member('a', { servers: 1, log: { dir: 'log' } })
  const at = (ms: number) => new Date(ms).toISOString()
  const run = (group: Group, key: string) => {
    const coordinator = runCoordinator(group)
    return coordinator.shouldRun(key, 600_000).finally(() => coordinator.onComplete(key))
  }
  const a = await start()
  const rare = (group: Group) => sim.until(Promise.all([runOnce(group, 'backup'), run(group, `daily:${at(0)}`)]))
  expect(await rare(a)).toEqual([true, true])
  expect(await sim.until(run(a, `early:${at(4e12)}`))).toBe(true)
  for (let first = 0; first < 10_500; first += 500) {
    const runs = Array.from({ length: 500 }, (_, i) => run(a, `report:${at(first + i)}`))
    expect(await sim.until(Promise.all(runs))).not.toContain(false)
  }
  sim.crash('a')
  const restarted = await start()
  expect([...(await rare(restarted)), await sim.until(run(restarted, `report:${at(7)}`))]).toEqual([
    false,
    false,
    false,
  ])
  await expect(sim.until(run(restarted, `early:${at(0)}`))).rejects.toThrow('which is in the future here')
})

test('`runOnce` and a coordinator compete for the same key, as they do beside the previous release', async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  expect(await sim.until(runOnce(a, 'report'))).toBe(true)
  expect(await sim.until(runCoordinator(b).shouldRun('report', 30_000))).toBe(false)
})

test('the error of a join that fails reaches each fire', async () => {
  const coordinator = runCoordinator(Promise.reject(new Error('no network')))
  await expect(coordinator.shouldRun('report', 30_000)).rejects.toThrow('no network')
})

test('a coordinator is idle once it has lost a run, or completed it', async () => {
  const sim = newWorld()
  const coordinators = (await membersOf(sim, ['a', 'b'])).map(group => runCoordinator(group))
  const claims = coordinators.map(each => each.shouldRun('report', 30_000))
  const idle: number[] = []
  for (const [i, each] of coordinators.entries()) void each.idle().then(() => idle.push(i))
  const winner = (await sim.until(Promise.all(claims))).indexOf(true)
  await sim.run(100)
  expect(idle).toEqual([1 - winner])
  coordinators[winner].onComplete('report')
  await sim.run(100)
  expect(idle).toEqual([1 - winner, winner])
})
