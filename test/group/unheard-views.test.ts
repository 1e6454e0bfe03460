// @module-tag slow

import type { Channel, Group, GroupEvent, Member, ViewEvent } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { beforeEach, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const join = (name: string, options = {}) => sim.join('orders', { name, packetBytes: 512, ...options })

/** Two views for each job. */
async function runJobs(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await sim.until((await join('job', { voter: false })).leave())
  await sim.run(100)
}

/** Starts to read. */
function eventsOf(source: Group | Channel): GroupEvent[] {
  const events: GroupEvent[] = []
  void (async () => {
    for await (const event of source) events.push(event)
  })()
  return events
}

async function readLate(source: Group | Channel): Promise<GroupEvent[]> {
  const events = eventsOf(source)
  await sim.run(100)
  return events
}

const viewsIn = (events: GroupEvent[]) => events.filter((event): event is ViewEvent => event.type === 'view')
const namesOf = (members: readonly Member[]) => members.map(({ name }) => name)
const idsOf = (members: readonly Member[]) => members.map(({ incarnation }) => incarnation)

/** Follows the changes as an application does, and compares the result with each view. */
function expectConsistent(events: GroupEvent[], before: readonly Member[] = []): void {
  const known = new Set(idsOf(before))
  let viewId = 0
  for (const event of events) {
    if (event.type === 'excluded') known.clear()
    else if (event.type === 'message') expect(event.view).toBe(viewId)
    else if (event.type === 'view') {
      for (const id of idsOf(event.change.left)) expect(known.delete(id)).toBe(true)
      for (const id of idsOf(event.change.stayed)) expect(known.has(id)).toBe(true)
      for (const id of idsOf(event.change.joined)) expect(known.size).toBeLessThan(known.add(id).size)
      expect(known).toEqual(new Set(idsOf(event.view.members)))
      viewId = event.view.id
    }
  }
}

test('64 views wait as they are', async () => {
  const [a] = await membersOf(sim, ['a'])
  const heard = eventsOf(a.channel('heard'))
  const unheard = a.channel('unheard')
  await runJobs(32)
  expect(heard).toHaveLength(64)
  expect(await readLate(unheard)).toEqual(heard)
})

test('older views become one, whose change is the difference from the first', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b', 'c'])
  const before = a.view.members
  const [heard, channel] = [eventsOf(a.channel('heard')), a.channel('unheard')]
  await runJobs(2)
  await sim.until(b.leave())
  await join('d')
  await runJobs(50)
  const [ofGroup, ofChannel] = [await readLate(a), await readLate(channel)]
  expectConsistent(ofGroup)
  expectConsistent(ofChannel, before)
  for (const events of [ofGroup, ofChannel]) {
    expect(events).toHaveLength(66)
    expect(events.slice(2)).toEqual(heard.slice(-64))
  }
  expect(viewsIn(ofGroup)[0].change.isFounder).toBe(true)
  const { joined, left, stayed } = viewsIn(ofChannel)[1].change
  expect([joined, left, stayed].map(namesOf)).toEqual([['d'], ['b', 'job'], ['a', 'c']])
})

test('a late listener gets the same as a late iterator', async () => {
  const [a] = await membersOf(sim, ['a'])
  const [one, other] = [a.channel('one'), a.channel('other')]
  await runJobs(40)
  const events: unknown[] = []
  one.on('view', (view, change) => events.push({ type: 'view', view, change }))
  expect(await readLate(other)).toEqual(events)
})

test('unread messages stay in their views', async () => {
  const [a] = await membersOf(sim, ['a'])
  for (const text of ['one', 'two', 'three']) {
    await runJobs(15)
    await sim.until(a.send(text))
  }
  await runJobs(40)
  const events = await readLate(a)
  expectConsistent(events)
  expect(events.flatMap(event => (event.type === 'message' ? event.text() : []))).toEqual(['one', 'two', 'three'])
  expect(viewsIn(events)).toHaveLength(64 + 4 * 2)
})

test('of old exclusions the last one stays, and the view after it begins anew', async () => {
  allowWarnings('TUTTI_EXCLUDED', 'TUTTI_WAITING')
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  for (const group of [a, b]) listen(group)
  for (let i = 0; i < 3; i++) {
    const { incarnation } = c.self
    sim.partition(['a', 'b'], ['c'])
    await sim.runUntil(() => a.view.members.length === 2)
    sim.heal()
    await sim.runUntil(() => c.self.incarnation !== incarnation && c.self.voter)
  }
  await runJobs(40)
  const events = await readLate(c)
  expectConsistent(events)
  expect(events).toHaveLength(67)
  expect(events[1]).toMatchObject({ type: 'excluded', incarnation: c.self.incarnation })
  expect(events[2]).toMatchObject({ type: 'view', change: { left: [], stayed: [] } })
})

test('a lost merge stays, and nobody counts as having stayed across it', async () => {
  const [a, , c] = await membersOf(sim, ['a', 'b', 'c'], { partition: 'continue' })
  for (let i = 0; i < 2; i++) {
    sim.partition(['a', 'b'], ['c'])
    await sim.runUntil(() => a.view.members.length === 2 && c.view.members.length === 1)
    sim.heal()
    await sim.runUntil(() => c.view.members.length === 3 && c.self.voter)
  }
  await runJobs(40)
  const events = await readLate(c)
  expectConsistent(events)
  expect(events).toHaveLength(67)
  expect(events.slice(1, 3)).toMatchObject([{ type: 'merged', won: false }, { change: { stayed: [] } }])
})

test('an iterator that is behind gets every view', async () => {
  const [a] = await membersOf(sim, ['a'])
  const iterator = a[Symbol.asyncIterator]()
  await iterator.next()
  await runJobs(40)
  for (let id = 2; id <= 81; id++) expect((await iterator.next()).value.view.id).toBe(id)
})
