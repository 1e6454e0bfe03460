import type { JoinOptions } from 'tutti'
import { describe, expect, test } from 'vitest'
import { NO_STATES } from '../../../src/protocol/membership/state-port.js'
import { World } from '../../setup/world.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { Story, viewsOf } from './story.js'

/** Starts members in this order; w is a witness. */
async function started(names: string, common: JoinOptions = {}, seed = 1): Promise<World> {
  const world = new World({ seed }, common)
  for (const name of names) await world.add(name, { witness: name === 'w' })
  await world.run(2_000)
  return world
}

describe('a witness', () => {
  test.each([1, 2, 3, 4])('that starts first waits, says why, and lets a server found the group (%i)', async seed => {
    const world = await started('w', {}, seed)
    expect(world.groups).toEqual({})
    expect(world.waits.w.remedy).toContain('a witness does not create a group')
    await world.add('a')
    await world.untilOne('a', 'w')
  })

  test.each([...'awb'])('and two servers survive the loss of host %s', { tags: 'slow' }, async victim => {
    const world = await started('awb', { quorumMin: 2 })
    world.crash(victim, { isSilent: true })
    await world.run(3_000)
    expect(world.leaders).toEqual([victim === 'a' ? 'b' : 'a'])
  })

  test('that is left alone keeps its group, without a leader', async () => {
    const world = await started('aw')
    const { lineage } = world.groups.w.view
    await world.leave('a')
    await world.run(3_000)
    expect(world.groups.w.leader).toBeUndefined()
    await world.add('a')
    await world.runUntil(() => world.leaders.includes('a'), 1_000)
    expect(world.groups.a.view.lineage).toBe(lineage)
  })

  test.each(['a', 'ab'])(
    'admits the servers %s again after their hosts have rebooted',
    { tags: 'slow' },
    async names => {
      allowWarnings('TUTTI_POSSIBLE_LOSS')
      const world = await started(`${names}w`)
      for (const name of names) world.crash(name, { isSilent: true })
      await world.run(5_000)
      for (const name of names) await world.add(name)
      await world.untilOne(...names, 'w')
      expect(world.groups.a.view.members[0].name).toBe('w')
    },
  )

  test('does not re-form the group while a server may be alive', async () => {
    const world = await started('abw')
    world.crash('b')
    await world.untilOne('a', 'w')
    world.partition(['a'])
    await world.add('b')
    await world.run(8_000)
    expect(world.leaders).toEqual(['a'])
    expect(world.waits.b).toMatchObject({ reason: 'no-quorum', members: ['a'] })
  })

  test.each([1, 2, 3])('with a log restarts the group with one server (%i)', { tags: 'slow' }, async seed => {
    const world = await started('abw', { log: { dir: 'log' }, quorumMin: 2 }, seed)
    await world.until(world.groups.a.send('kept', { durable: true }))
    const { lineage } = world.groups.a.view
    for (const name of 'abw') world.crash(name)
    await world.add('w', { witness: true })
    await world.add('b')
    await world.runUntil(() => world.leaders.length > 0, 9_000)
    expect(world.leaders).toEqual(['b'])
    expect(world.groups.b.view.lineage).toBe(lineage)
  })

  test('without a log is refused by a logged group, in which it could not vote', async () => {
    const world = new World()
    await world.add('a', { log: { dir: 'log' } })
    await expect(world.until(world.spawn('w', { witness: true }))).rejects.toThrow('pass the option `log`')
  })
})

describe('a member with voter: false', () => {
  test('founds nothing, gets no vote, and does not count for expect', async () => {
    const world = new World()
    await world.add('t', { voter: false })
    expect(world.groups).toEqual({})
    await world.add('a', { expect: 2 })
    expect(world.groups).toEqual({})
    await world.add('b')
    await world.run(1_000)
    const { view } = world.groups.a
    expect(view.members.map(({ name, voter }) => `${name} ${voter}`)).toEqual(['a true', 'b true', 't false'])
    await world.run(2_000)
    expect(world.groups.a.view).toBe(view)
  })

  test.each(['leave', 'crash'] as const)(
    'joins the next group after the %s of the last voter',
    { tags: 'slow' },
    async end => {
      const world = await started('a', { partition: 'continue' })
      await world.add('t', { voter: false })
      await world[end]('a')
      await world.run(15_000)
      expect(() => world.groups.t.reform()).toThrow('cannot re-form')
      await world.add('b')
      await world.run(1_000)
      expect(world.groups.t.view.members.map(({ name }) => name)).toEqual(['b', 't'])
    },
  )
})

test.each<[object, string]>([
  [{ quorumMin: 0 }, 'quorumMin must be a whole number'],
  [{ witness: 'yes' }, 'witness must be true or false'],
  [{ witness: true, voter: false }, 'a witness always votes'],
  [{ voter: false, log: { dir: 'log' } }, 'cannot keep a log'],
  [{ log: { dir: 'log', checkpointBytes: -1 } }, 'log.checkpointBytes must be'],
])('the options %j are rejected', async (options, message) => {
  const world = new World()
  await expect(world.until(world.spawn('a', options))).rejects.toThrow(message)
})

test('a joiner gets its vote only when mayVote allows it, or no voter is left', () => {
  const allowed = new Set<string>()
  const story = new Story({ config: { states: { ...NO_STATES, mayVote: incarnation => allowed.has(incarnation) } } })
  const [a] = story.group('a')
  const [b] = story.start('b')
  story.run(2_000)
  expect([viewsOf(a), a.voters]).toEqual([['a b'], 1])
  allowed.add(b.engine.self.incarnation)
  story.untilOne('a', 'b')
  story.start('c')
  story.run(500)
  for (const member of [a, b]) member.leave(story.nowMs)
  story.untilOne('c')
})

test('a view names the members that are certainly gone', { tags: 'slow' }, async () => {
  const world = await started('abcde')
  const d = world.groups.d.self.incarnation
  const steps: [() => unknown, string[]][] = [
    [() => world.crash('e', { isSilent: true }), []],
    [() => world.leave('d'), [d]],
    [() => world.crash('c'), []],
  ]
  for (const [act, gone] of steps) {
    await act()
    await world.run(2_500)
    expect(world.lastView('b').gone).toEqual(gone)
  }
  expect(Object.keys(world.lastView('b'))).toEqual(['type', 'view', 'change'])
})
