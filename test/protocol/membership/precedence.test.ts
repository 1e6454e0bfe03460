import { describe, expect, test } from 'vitest'
import { NO_STATES } from '../../../src/protocol/membership/state-port.js'
import { World } from '../../setup/world.js'
import { Story } from '../scenarios/story.js'

const SEEDS = [1, 2, 3, 4, 5]

describe('a provisional lineage', () => {
  test.each(SEEDS)('loses against an established one, even a smaller one (%i)', async seed => {
    const world = new World({ seed })
    await world.add('a')
    const { lineage } = world.groups.a.view
    world.partition(['a'])
    for (const name of 'bc') await world.add(name, { expect: 3 })
    world.heal()
    await world.untilOne('a', 'b', 'c')
    expect(world.groups.c.view.lineage).toBe(lineage)
  })

  test('does not attract a member whose missing voter may be alive', async () => {
    const world = new World({}, { expect: 2 })
    for (const name of 'ab') await world.add(name)
    world.partition(['a'])
    await world.addLate('c')
    await world.run(8_000)
    expect(world.leaders).toEqual(['a'])
    expect(world.waits).toMatchObject({ b: { reason: 'no-quorum', members: ['a'] }, c: { reason: 'members' } })
    world.heal()
    await world.untilOne('a', 'b', 'c')
  })

  test('attracts it once that voter is dead, but not for a process with its name', { tags: 'slow' }, () => {
    const story = new Story()
    const [, b] = story.group('a', 'b')
    story.vanishes('a')
    const connect = story.split('b')
    story.startWith({ expect: 2 }, 'a')
    story.run(3_000)
    connect()
    story.run(5_000)
    expect(b.view).toBe('a b')
    story.crash('a')
    story.untilOne("a'", 'b')
  })

  test('is established by a member that expects fewer', () => {
    const story = new Story()
    const [a] = story.startWith({ expect: 3 }, 'a')
    story.untilOne('a')
    expect(a.engine.view.expect).toBe(3)
    story.start('b')
    story.untilOne('a', 'b')
    expect(a.engine.view.expect).toBe(0)
  })
})

describe.each(SEEDS)('of two established lineages (%i)', seed => {
  /** Lets {a} and {b, c} meet, and returns the members that lose. */
  function losers(prepare: (story: Story) => void, hasChanges = () => false): string {
    const story = new Story({ seed })
    const connect = story.split('a')
    story.startWith({ states: { ...NO_STATES, hasChanges } }, 'a')
    story.start('b', 'c')
    story.untilOne('b', 'c')
    prepare(story)
    connect()
    expect(story.untilOne('a', 'b', 'c')).toBeLessThan(5_000)
    expect(story.faults).toEqual([])
    return [...'abc'].filter(name => story.member(name).log.includes('merged lost')).join('')
  }

  test('the one with more voters wins', () => {
    expect(losers(() => {})).toBe('a')
  })

  test('messages outweigh voters', () => {
    expect(losers(story => story.member('a').send('a#0:'))).toBe('bc')
  })

  test('changes of a state outweigh messages', { tags: 'slow' }, () => {
    expect(
      losers(
        story => story.member('b').send('b#0:'),
        () => true,
      ),
    ).toBe('bc')
  })

  test('one survives if the weaker gains history after its request to join', { tags: 'slow' }, () => {
    let hasChanges = false
    const changeOnInvitation = (story: Story) =>
      story.losing(({ is, to }) => {
        hasChanges ||= is === 'invite' && to === 'a'
        return false
      })
    expect(losers(changeOnInvitation, () => hasChanges)).toBe('bc')
  })
})

test('history outlasts the members that made it, and a state transfer is not history', { tags: 'slow' }, async () => {
  const world = new World({}, { state: { snapshot: () => new Uint8Array(1), restore() {} } })
  world.partition(['x', 'a'])
  await world.add('x')
  await world.until(world.groups.x.send('history'))
  for (const name of 'abc') await world.add(name)
  await world.leave('x')
  const { lineage } = world.groups.a.view
  world.heal()
  await world.untilOne('a', 'b', 'c')
  expect(world.groups.c.view.lineage).toBe(lineage)
})
