import type { Group } from 'tutti'
import { beforeEach, expect, test } from 'vitest'
import { ReportCollector } from '../../../src/integrations/observe/overview.js'
import { membersOf, newWorld } from '../../setup/world.js'

/** The overview of simulated groups, as one of their members sees them. */

let sim: ReturnType<typeof newWorld>
beforeEach(() => {
  sim = newWorld()
})

/** Surveys the group from one member, as `watch` does. */
function observer(group: Group) {
  const reports = new ReportCollector(group.name)
  group.on('report', report => reports.add(report))
  return async () => {
    reports.begin()
    reports.add(group.survey())
    await sim.run(1_100)
    return reports.overview
  }
}

const namesIn = ({ views }: ReportCollector['overview']) =>
  views.map(({ members }) => members.map(({ name }) => name).join(' '))

test('every member has its rank, its part in the group, and its rates', { tags: 'slow' }, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b', 'c'])
  await sim.run(1_000)
  const look = observer(b)
  const [first] = (await look()).views
  expect(first.members.map(({ rates }) => rates)).toEqual([undefined, undefined, undefined])
  for (let i = 0; i < 24; i++) a.offer('x')
  await sim.run(100)
  const { views, outside, waits } = await look()
  expect(views[0].members.map(({ name, rank, isLeader }) => [name, rank, isLeader])).toEqual([
    ['a', 0, true],
    ['b', 1, false],
    ['c', 2, false],
  ])
  // 24 messages in the 1.2 s between two surveys.
  const rates = views[0].members.map(({ rates }) => rates!)
  expect(rates.map(({ messagesOut }) => Math.round(messagesOut))).toEqual([20, 0, 0])
  expect(rates.map(({ messagesIn }) => Math.round(messagesIn))).toEqual([20, 20, 20])
  expect([outside, waits]).toEqual([[], []])
  const counters = views[0].members.map(({ report }) => Object.keys(report!.counters))
  expect(counters).toEqual([counters[0], counters[0], counters[0]])
})

test('a member that does not read is the one for which the group waits', { tags: 'slow' }, async () => {
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  for (const group of [a, c]) group.on('message', () => {})
  const reading = b[Symbol.asyncIterator]()
  await sim.until(reading.next())
  const look = observer(c)
  for (let i = 0; i < 100; i++) a.send('x'.repeat(400)).catch(() => {})
  await sim.run(1_000)
  const { waits, views } = await look()
  expect(waits).toMatchObject([{ members: ['b'], waiting: ['a'], reason: 'window' }])
  expect(waits[0].problem).toBe('has not read the messages of the group')
  expect(views[0].members.map(({ waitedForBy }) => waitedForBy)).toEqual([[], ['a'], []])
})

test('a crashed member is gone after the next survey', async () => {
  const [a] = await membersOf(sim, ['a', 'b', 'c'])
  const look = observer(a)
  expect(namesIn(await look())).toEqual(['a b c'])
  sim.crash('b')
  await sim.run(500)
  const overview = await look()
  expect(namesIn(overview)).toEqual(['a c'])
  expect(overview.outside).toEqual([])
})

test('without a quorum the missing members stay, as those for which the group waits', { tags: 'slow' }, async () => {
  const [a] = await membersOf(sim, ['a', 'b', 'c'])
  await sim.run(1_000)
  const look = observer(a)
  await look()
  sim.partition(['a'], ['b', 'c'])
  for (let i = 0; i < 4; i++) await look()
  const { views, waits } = await look()
  expect(waits).toMatchObject([{ members: ['b', 'c'], waiting: ['a'], reason: 'no-quorum' }])
  expect(views[0].members.map(({ name, report }) => [name, report !== undefined])).toEqual([
    ['a', true],
    ['b', false],
    ['c', false],
  ])
  sim.heal()
  // The others have excluded it, and it rejoins.
  await sim.runUntil(() => a.view.members[2].name === 'a')
  await look()
  expect((await look()).waits).toEqual([])
  expect(namesIn(await look())).toEqual(['b c a'])
})
