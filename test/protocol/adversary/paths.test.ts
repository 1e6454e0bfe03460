import { expect, test } from 'vitest'
import type { Member } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'

/** Paths that are dead one way, processes that stand still, and what they do to repairs. */

const messages = ({ log }: Member): string[] => log.filter(line => /^\w: /.test(line))
const told = ({ log }: Member): string[] => log.filter(line => line.includes(' to me: '))

test.each([4, 12])('other members repair what a sender cannot get across to one of %i', { tags: 'slow' }, count => {
  const story = new Story()
  const members = story.group(...[...'abcdefghijkl'].slice(0, count))
  const [a] = members
  const deaf = members.at(-1)!
  story.cut('a', deaf.engine.self.name)
  // Of two members that cannot hear each other for 1.5 s the junior is excluded: until then.
  for (let i = 0; i < 10; i++) story.in(i * 80, () => a.post(2))
  story.until(() => messages(deaf).length === 20)
  expect(members.every(member => messages(member).length === 20)).toBe(true)
  expect(deaf.log).not.toContain('excluded')
  expect(story.check(true)).toEqual([])
})

test.each(['to', 'from'] as const)(
  'a member cut off %s the coordinator for long is excluded, and comes back afterwards',
  { tags: 'slow' },
  way => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c')
    const end = way === 'to' ? story.cut('c', 'a') : story.cut('a', 'c')
    story.start('d')
    b.post(3)
    story.untilOne('a', 'b', 'd')
    const { viewKey } = a
    story.run(20_000)
    // It does not come and go while the path is dead.
    expect(a.viewKey).toBe(viewKey)
    end()
    story.untilOne('a', 'b', 'c', 'd')
    story.run(500)
    expect(story.check(true)).toEqual([])
  },
)

test('a member that stood still for ten seconds does not slow down the repairs of the others', { tags: 'slow' }, () => {
  const story = new Story()
  const members = story.group(...'abcdefghijkl')
  story.run(1_000)
  members[3].pausedUntilMs = story.nowMs + 10_000
  story.run(10_300)
  const loser = members[5]
  let losses = 2
  story.losing(({ is, to }) => is === 'data' && to === 'f' && losses-- > 0)
  members[0].post()
  expect(story.until(() => messages(loser).length === 1)).toBeLessThan(100)
})

test('a straggler receives the end of the old view, and what the others send in the next one meanwhile', () => {
  const story = new Story()
  const [a, b, , d] = story.group('a', 'b', 'c', 'd')
  // What b sends last does not reach d for a while, nor does any repair; b itself leaves.
  story.losing(({ is, to }) => is === 'data' && to === 'd', 700)
  story.copies = ({ is, to }) => (is === 'decide' && to === 'd' ? [50] : [0])
  b.post(3)
  b.leave(story.nowMs)
  story.until(() => a.view === 'a c d' && story.member('c').view === a.view)
  a.post(2)
  expect(d.view).toBe('a b c d')
  story.until(() => d.view === 'a c d' && messages(d).length === 5 && b.isClosed)
  expect(b.error).toBeUndefined()
  expect(story.check(true)).toEqual([])
})

test('messages to one member get through changes of the view, and to a leaver as long as it is there', {
  tags: 'slow',
}, () => {
  const story = new Story()
  const [a, b, c] = story.group('a', 'b', 'c')
  let count = 0
  story.losing(() => ++count % 4 === 0)
  for (let ms = 0; ms < 150; ms += 3) {
    story.in(ms, () => a.post(1, 100, b))
    story.in(ms, () => b.post(1, 900, a))
  }
  a.post(5, 300, c)
  story.in(20, () => c.leave(story.nowMs))
  story.in(40, () => story.start('d'))
  story.until(() => c.isClosed && b.view === 'a b d')
  story.until(() => [a, b].every(member => told(member).length === 50))
  expect(c.error).toBeUndefined()
  expect(told(c).length).toBeLessThanOrEqual(5)
  story.untilOne('a', 'b', 'd')
  expect(story.check(true)).toEqual([])
})
