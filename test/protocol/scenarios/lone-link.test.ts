import { describe, expect, test } from 'vitest'
import { SAFE_CLASS } from '../../../src/protocol/engine/engine.js'
import { Story, viewsOf } from './story.js'

/** A pair that cannot reach each other may cost so many views in this time: it merges again less and less often. */
const CHURN_MS = 60_000
const CHURN_VIEWS_MAX = 20

describe('one dead link, one way (C12)', () => {
  test('a third member repairs the messages of the sender, before any member is excluded', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    story.cut('c', 'a')
    for (let i = 0; i < 20; i++) {
      c.send(`c#${i}:`)
      story.run(20)
    }
    story.run(1_000)
    expect(a.log.filter(line => line.startsWith('c: '))).toHaveLength(20)
    expect([a, b, c].flatMap(viewsOf)).toEqual([])
    expect(c.log.filter(line => line.startsWith('blocked'))).toEqual([])
  })

  test('of a pair without a link for long the junior is excluded, and comes back when the link recovers', {
    tags: 'slow',
  }, () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c')
    const end = story.cut('c', 'a')
    story.until(() => a.view === 'a b' && b.view === 'a b')
    end()
    story.untilOne('a', 'b', 'c')
    expect(story.faults).toEqual([])
  })

  test('the junior is excluded also if it is the one that receives nothing', { tags: 'slow' }, () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c')
    story.cut('a', 'c')
    story.until(() => a.view === 'a b' && b.view === 'a b')
    // It does not receive the decision, and stays in its view.
    expect(story.member('c').view).toBe('a b c')
    story.heal()
    story.untilOne('a', 'b', 'c')
    expect(story.faults).toEqual([])
  })

  test('a member that misses only one other does not exclude it alone', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    story.cut('b', 'a')
    story.run(1_200)
    expect([a, b, c].flatMap(viewsOf)).toEqual([])
    expect(a.engine.counters.exclusions + b.engine.counters.exclusions).toBe(0)
    // The members deliver messages meanwhile.
    c.send('c#0:')
    story.run(20)
    for (const member of [a, b, c]) expect(member.log).toContain('c: c#0:')
  })

  test('a member that has cleared its suspicion does not promise to exclude the member', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    const heard = story.cut('b', 'c')
    const asked = story.losing(({ is, to }) => is === 'prepare' && to === 'c')
    story.cut('b', 'a')
    story.until(() => story.sent.some(({ is }) => is === 'prepare'))
    // c clears its suspicion, and a does not receive that.
    story.losing(({ is, from }) => is === 'suspect' && from === 'c')
    heard()
    story.run(200)
    asked()
    story.run(500)
    expect([a, b, c].flatMap(viewsOf)).toEqual([])
    story.heal()
    c.send('c#0:')
    story.until(() => [a, b, c].every(({ log }) => log.includes('c: c#0:')))
    expect(b.log).not.toContain('excluded')
    expect(story.faults).toEqual([])
  })

  for (const [from, to] of ['ca', 'ac', 'cb', 'bc', 'ab', 'ba']) {
    test(`from ${from} to ${to}, for a minute: few views, and one group afterwards`, { tags: 'slow' }, () => {
      const story = new Story()
      const members = story.group('a', 'b', 'c')
      story.cut(from, to)
      story.run(CHURN_MS)
      for (const member of members) expect(viewsOf(member).length).toBeLessThanOrEqual(CHURN_VIEWS_MAX)
      story.heal()
      story.untilOne('a', 'b', 'c')
      expect(story.faults).toEqual([])
    })
  }
})

describe('a member that receives nothing, or that nobody receives', { tags: 'slow' }, () => {
  test('a proposer that receives nothing and prepares again and again does not delay the others (C14)', () => {
    const story = new Story()
    const [, b, c, d] = story.group('a', 'b', 'c', 'd', 'e')
    // It receives the wish to leave, and nothing from then on.
    story.member('e').leave(story.nowMs)
    story.until(() => story.sent.some(({ is, from }) => is === 'prepare' && from === 'a'))
    story.losing(({ to }) => to === 'a')
    story.until(() => [b, c, d].every(({ view }) => view === 'b c d'), 6_000)
    story.heal()
    story.untilOne('a', 'b', 'c', 'd')
    expect(story.faults).toEqual([])
  })

  test('a mute member is excluded, and no other with it', () => {
    const story = new Story()
    const [a, , c] = story.group('a', 'b', 'c')
    story.losing(({ from }) => from === 'b')
    story.until(() => a.view === 'a c' && c.view === 'a c', 2_000)
    story.heal()
    story.untilOne('a', 'b', 'c')
    expect(story.faults).toEqual([])
  })

  test('a coordinator that receives nothing reports that it blocks, and is excluded', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    story.losing(({ to }) => to === 'a')
    story.until(() => b.view === 'b c' && c.view === 'b c', 3_000)
    story.run(1_000)
    expect(a.log.at(-1)).toMatch(/^blocked no-quorum/)
    story.heal()
    story.untilOne('a', 'b', 'c')
    expect(a.log.some(line => line.startsWith('blocked'))).toBe(true)
    expect(a.log.filter(line => line.includes('blocked')).at(-1)).toMatch(/^unblocked/)
    expect(story.faults).toEqual([])
  })
})

/** Multicast fails and unicast works, as with a switch that has lost its IGMP snooping table. */
describe('one path of two (C26)', () => {
  test('a member that receives no multicast but answers unicast is excluded, and does not delay the others', () => {
    const story = new Story()
    const [a, , c] = story.group('a', 'b', 'c')
    story.losing(({ to, isMulticast }) => to === 'b' && isMulticast)
    while (a.fill() > 0) story.run(1)
    story.until(() => a.view === 'a c' && c.view === 'a c', 5_000)
    story.until(() => story.member('b').log.includes('excluded'))
    // It requests to join and answers invitations, but receives no data: the others must not admit it.
    const before = viewsOf(a).length
    story.run(20_000)
    expect(viewsOf(a)).toHaveLength(before)
    expect(a.log.findLast(line => line.includes('blocked')) ?? 'never blocked').not.toMatch(/^blocked/)
    expect(a.fill()).toBeGreaterThan(0)
    story.heal()
    story.untilOne('a', 'b', 'c')
    expect(story.faults).toEqual([])
  })

  test('a member whose multicast does not arrive but that answers unicast is excluded', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    story.losing(({ from, isMulticast }) => from === 'b' && isMulticast)
    b.send('b#0:')
    story.until(() => a.view === 'a c' && c.view === 'a c', 5_000)
    story.until(() => b.log.includes('excluded'))
    story.heal()
    story.untilOne('a', 'b', 'c')
    expect(story.faults).toEqual([])
  })

  test('if multicast fails for all members, all block, and continue when it recovers', { tags: 'slow' }, () => {
    const story = new Story()
    const members = story.group('a', 'b', 'c')
    story.losing(({ isMulticast }) => isMulticast)
    story.run(6_000)
    for (const { log } of members) expect(log.at(-1)).toMatch(/^blocked no-quorum: \w \w$/)
    story.heal()
    story.untilOne('a', 'b', 'c')
    story.run(1_000)
    for (const { log } of members) expect(log.filter(line => line.includes('blocked')).at(-1)).toMatch(/^unblocked/)
    expect(story.faults).toEqual([])
  })

  test('if multicast fails from one member to another, the third repairs, and no member is excluded within a second', {
    tags: 'slow',
  }, () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c')
    const end = story.losing(({ from, to, isMulticast }) => from + to === 'ab' && isMulticast)
    for (let i = 0; i < 100; i++) {
      a.send(`a#${i}:`)
      story.run(20)
    }
    end()
    story.run(100)
    expect(b.log.filter(line => line.startsWith('a: '))).toHaveLength(100)
    expect(viewsOf(b)).toEqual([])
    expect(story.faults).toEqual([])
  })
})

describe('several dead links', { tags: 'slow' }, () => {
  /** Whether a quorum of them still delivers messages after 20 s; then the links recover. */
  function goesOn(names: string, links: readonly string[]): boolean {
    const story = new Story()
    const members = story.group(...names)
    for (const [from, to] of links) story.cut(from, to)
    story.run(20_000)
    // A safe message is delivered only in a view of members that reach each other.
    for (const name of names) story.member(name).send(`${name}#0:`, null, SAFE_CLASS)
    story.run(6_000)
    const delivering = members.filter(({ log }) => log.some(line => /^\w: \w#0:/.test(line)))
    story.heal()
    story.untilOne(...names)
    expect(story.faults).toEqual([])
    return delivering.length > names.length / 2
  }

  test('of three members: two that reach each other continue', () => {
    const ways = ['ab', 'ba', 'ac', 'ca', 'bc', 'cb']
    const stuck: string[] = []
    for (let dead = 1; dead < 2 ** ways.length; dead += 1) {
      const links = ways.filter((_, i) => dead & (1 << i))
      const isPair = (one: string, other: string) => !links.includes(one + other) && !links.includes(other + one)
      if (!isPair('a', 'b') && !isPair('a', 'c') && !isPair('b', 'c')) continue
      // Only c receives a, and a receives nobody: b, the next coordinator, never learns that a must be excluded.
      if (links.join(' ') === 'ab ba ca') continue
      if (!goesOn('abc', links)) stuck.push(links.join(' '))
    }
    expect(stuck).toEqual([])
  })

  // If one member of a pair is excluded because of another pair, both others of it may stay.
  for (const [names, links] of [
    ['abcd', ['bc', 'cb', 'cd', 'dc']],
    ['abcde', ['bc', 'cb', 'cd', 'dc']],
    ['abcd', ['cb', 'dc']],
  ] as const)
    test(`of ${names}: ${links.join(', ')}; a quorum goes on`, () => expect(goesOn(names, links)).toBe(true))
})

test('if multicast from the coordinator to one member fails, the others do not block', { tags: 'slow' }, () => {
  const story = new Story()
  const [, b] = story.group('a', 'b', 'c', 'd', 'e')
  story.losing(({ from, to, isMulticast }) => from === 'a' && to === 'c' && isMulticast)
  for (let i = 0; i < 600; i++) {
    b.send(`b#${i}:`)
    story.run(50)
  }
  expect(b.log.filter(line => line.startsWith('blocked'))).toEqual([])
  expect(story.faults).toEqual([])
})
