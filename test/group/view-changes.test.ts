import { text } from 'node:stream/consumers'
import type { Group, JoinOptions, ViewChange } from 'tutti'
import { describe, expect, test } from 'vitest'
import { ByzantineWorld, members } from '../setup/byzantine-world.js'
import { World } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const LOG = { log: { dir: 'log' } }
const STATE = { state: { snapshot: () => 'state', restore: text } }
const FORMS: [string, JoinOptions][] = [
  ['without logs', {}],
  ['with the `state` option', STATE],
  ['with logs', LOG],
  ['with logs and the `state` option', { ...LOG, ...STATE }],
]

const namesOf = list => list.map(({ name }) => name).sort()
const summaryOf = ({ joined, left, departures, stayed, isFounder }: ViewChange) => ({
  joined: namesOf(joined),
  left: namesOf(left),
  reasons: departures.map(({ reason }) => reason),
  stayed: namesOf(stayed),
  isFounder,
})

/** Follows `joined` and `left` from now on, as the manual describes it. */
function follow(group: Group) {
  const online = new Map(group.view.members.map(member => [member.incarnation, member]))
  const changes: ReturnType<typeof summaryOf>[] = []
  group.on('view', (_, change) => {
    changes.push(summaryOf(change))
    if (change.joined.some(({ name }) => name === group.self.name)) online.clear()
    for (const { incarnation } of change.left) online.delete(incarnation)
    for (const member of change.joined) online.set(member.incarnation, member)
  })
  return { changes, online: () => namesOf([...online.values()]) }
}

/** The checkers of indexes do not know that a re-formed group continues its log. */
const violationsIn = (world: World<unknown>) => world.check().filter(({ checker }) => checker.startsWith('view-'))

async function start(names: string, options: JoinOptions) {
  const world = new World({ seed: 1 }, options)
  const groups: Record<string, Group> = {}
  for (const name of names) groups[name] = (await world.member(name)).on('message', () => {}).on('merged', () => {})
  await world.until(groups.a.send('first'))
  await world.run(500)
  return { world, ...groups }
}

describe.each(FORMS)('%s', (title, options) => {
  const tier = { tags: title === 'with logs' ? [] : 'slow' }

  test('the view after a lost merge is compared with the last one that the application has seen', tier, async () => {
    // d is the founder, which its first view has said already.
    const { world, a, d } = await start('dbcae', options)
    const { changes, online } = follow(d)
    world.partition(['a'], ['b', 'c'], ['d', 'e'])
    await world.run(3_000)
    a.reform()
    await world.until(a.send('second'))
    for (const name of 'bce') world.crash(name)
    world.heal()
    await world.runUntil(() => changes.length > 0)
    await world.run(1_000)
    const reasons = ['unknown', 'unknown', 'unknown']
    expect(changes[0]).toEqual({ joined: [], left: ['b', 'c', 'e'], reasons, stayed: [], isFounder: false })
    expect([online(), violationsIn(world)]).toEqual([['a', 'd'], []])
  })

  test('the view after an exclusion lists all members as joined', tier, async () => {
    const { world, a, b } = await start('abcde', options)
    const { changes, online } = follow(a)
    world.partition(['a'])
    world.crash('e')
    await world.runUntil(() => b.view.members.length === 3)
    await world.until(b.send('second'))
    world.heal()
    await world.runUntil(() => changes.length > 0)
    await world.run(1_000)
    expect(changes[0]).toEqual({ joined: [...'abcd'], left: [], reasons: [], stayed: [], isFounder: false })
    expect([online(), violationsIn(world)]).toEqual([[...'abcd'], []])
  })
})

test('the views that pass before the application has read the log count as one change', { tags: 'slow' }, async () => {
  const { world, a, d } = await start('abcde', LOG)
  const { changes, online } = follow(d)
  world.partition(['a'], ['b', 'c'], ['d', 'e'])
  await world.run(3_000)
  a.reform()
  await world.until(a.send('second'))
  for (const name of 'bce') world.crash(name)
  const resume = d.events.pause()
  world.heal()
  await world.runUntil(() => d.view.lineage === a.view.lineage)
  for (const name of 'fg') await world.add(name)
  await world.leave('g')
  resume()
  await world.run(500)
  expect(changes).toMatchObject([{ joined: ['f'], left: ['b', 'c', 'e'], stayed: [] }])
  expect([online(), violationsIn(world)]).toEqual([['a', 'd', 'f'], []])
})

test.each([
  ['without logs', {}],
  ['with logs', LOG],
])('a Byzantine member %s that skips to a checkpoint gets the difference', { tags: 'slow' }, async (_, options) => {
  allowWarnings('ERR_TUTTI_REMOVED', 'TUTTI_BYZANTINE_MEMBERS', 'TUTTI_BYZANTINE_MISMATCH')
  const world = new ByzantineWorld({ hasState: true, checkpointBytes: 65_536, ...options })
  const [a, b, c, d] = await world.startAll()
  const { changes, online } = follow(d.group)
  world.partition(['d'])
  const { c: __, ...next } = { ...members, e: 'e' }
  const joining = world.spawn('e', { members: next, firstStart: true })
  await world.until(Promise.all([joining, ...[a, b, c].map(({ group }) => group.reconfigure({ members: next }))]))
  await world.talk(a, 40)
  world.heal()
  await world.runUntil(() => changes.length > 0)
  expect(changes[0]).toEqual({ joined: ['e'], left: ['c'], reasons: ['removed'], stayed: [], isFounder: false })
  await world.run(1_000)
  expect([online(), violationsIn(world)]).toEqual([[...'abde'], []])
})
