import type { Group } from 'tutti'
import { expect, test } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'

function departuresAt(group: Group): string[] {
  const log: string[] = []
  group.on('view', (_, { left, departures }) => {
    expect(departures.map(({ member }) => member)).toEqual(left)
    log.push(...departures.map(({ member, reason }) => `${member.name} ${reason}`))
  })
  return log
}

test.each([{}, { votersMax: 3 }])('all members learn why each one has left: %o', { tags: 'slow' }, async options => {
  const sim = newWorld()
  const groups = await membersOf(sim, ['a', 'b', 'c', 'd', 'e', 'f', 'g'], options)
  const logs = [groups[1], groups[6]].map(departuresAt)
  await sim.until(groups[0].leave())
  await sim.run(1_000)
  sim.crash('c')
  await sim.run(2_000)
  sim.crash('d', { isSilent: true })
  await sim.run(2_000)
  await sim.until(groups[5].leave())
  await sim.run(1_000)
  for (const log of logs) expect(log).toEqual(['a graceful', 'c excluded', 'd excluded', 'f graceful'])
})

test('a member that crashes after its request to leave is excluded', async () => {
  const sim = newWorld()
  const [a, , c] = await membersOf(sim, ['a', 'b', 'c'])
  const log = departuresAt(a)
  await sim.run(500)
  void c.leave()
  await sim.run(10)
  sim.crash('c')
  await sim.run(2_000)
  expect(log).toEqual(['c excluded'])
})

test('a side that continues without a quorum does not know what became of the others', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const logs = (await membersOf(sim, ['a', 'b', 'c'], { partition: 'continue' })).map(departuresAt)
  sim.partition(['c'])
  await sim.run(5_000)
  expect(logs).toEqual([['c excluded'], ['c excluded'], ['a unknown', 'b unknown']])
})
