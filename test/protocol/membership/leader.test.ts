import { describe, expect, test } from 'vitest'
import { LeaseExtensions } from '../../../src/protocol/membership/leases/extensions.js'
import { Leadership, lendableMs, unknownLeases } from '../../../src/protocol/membership/leases/leadership.js'
import { electorateOfVoters } from '../../../src/protocol/paxos/quorum.js'
import type { Member } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'
import { viewOf } from './views.js'

const TOTAL = 2

const leaderOf = (story: Story, { engine, isClosed }: Member): string | undefined =>
  isClosed ? undefined : engine.status.leader(story.nowMs)?.name

describe('at any time at most one member leads', { tags: 'slow' }, () => {
  test.each([
    ['is cut off', (story: Story) => story.split('a')],
    ['cannot send', (story: Story) => story.losing(({ from }) => from === 'a')],
    ['cannot receive', (story: Story) => story.losing(({ to }) => to === 'a')],
    ['stands still', (story: Story) => story.sleeps('a', 5_000)],
  ])('while the leader %s', (_, fault) => {
    for (let seed = 1; seed <= 5; seed++) {
      const story = new Story({ seed })
      const members = story.group('a', 'b', 'c', 'd', 'e')
      story.run(500 + 37 * seed)
      expect(members.map(member => leaderOf(story, member))).toEqual(['a', 'a', 'a', 'a', 'a'])
      fault(story)
      const leading = () =>
        members.filter(
          member => leaderOf(story, member) === member.engine.self.name && story.nowMs >= member.pausedUntilMs,
        )
      const startMs = story.nowMs
      while (story.nowMs < startMs + 8_000 && leading().length <= 1) story.run(1)
      expect(leading().map(({ engine }) => engine.self.name)).toEqual(['b'])
    }
  })
})

const THREE = viewOf(1, 'a1', 'b1', 'c1')

/** The leadership of the most senior of three voters, from time 0. */
function leadershipOf(reachedAtMs: (rank: number) => number, former = unknownLeases(THREE, 0)): Leadership {
  const voters = [0, 1, 2]
  const following = { self: 0, voters, reachedAtMs, electorate: electorateOfVoters(voters), echoedAtMs: [] }
  const extensions = new LeaseExtensions({ isClosing: false, vote: undefined }, former.extendedMs)
  return new Leadership(THREE, { ...following, extensions }, former, 0)
}

test('a voter lends only what is left of its own lease', () => {
  expect(lendableMs(leadershipOf(() => 100).leaseEndMs(700), 700)).toBe(400)
})

test("a view that nobody has left inherits the wait for a former leader's lease", () => {
  const before = leadershipOf(() => 0, { ...unknownLeases(THREE, 0), leadersMs: 900 })
  const leadership = leadershipOf(() => 500, before.next(THREE, [], 100))
  expect([899, 900].map(nowMs => leadership.at(nowMs, true))).toEqual([undefined, 0])
})

test('a leader that receives the others, but that none of them follows, loses its lease', () => {
  let reachedMs = 0
  const leadership = leadershipOf(rank => (rank === 1 ? reachedMs : 0))
  expect(leadership.at(999, true)).toBe(0)
  expect(leadership.at(1_000, true)).toBeUndefined()
  reachedMs = 500
  expect(leadership.at(1_000, true)).toBe(0)
  expect(leadership.at(1_000, false)).toBeUndefined()
})

test('the next member leads at once if the leader has left, but after the lease if its port is refused', () => {
  const story = new Story()
  const [a, b, c] = story.group('a', 'b', 'c')
  a.leave(story.nowMs)
  story.until(() => b.view === 'b c')
  story.run(2)
  expect(leaderOf(story, b)).toBe('b')
  story.crash('b')
  story.until(() => c.view === 'c')
  story.run(1_090)
  expect(leaderOf(story, c)).toBeUndefined()
  story.run(20)
  expect(leaderOf(story, c)).toBe('c')
})

test('a member that stood still delivers nothing in total order before it has received a quorum', {
  tags: 'slow',
}, () => {
  for (let seed = 1; seed <= 10; seed++) {
    const story = new Story({ seed })
    const [a, b, c] = story.group('a', 'b', 'c')
    story.run(1_000)
    // a is the sequencer, and wakes up with messages of others in its socket, which the next view has placed in another order.
    for (let i = 0; i < 20; i++) story.in(i * 5, () => (i % 2 ? b : c).send(`${i}`, null, TOTAL))
    a.pausedUntilMs = story.nowMs + 3_000
    story.run(1_500)
    for (let i = 20; i < 30; i++) (i % 2 ? b : c).send(`${i}`, null, TOTAL)
    story.until(() => a.exclusions.length > 0)
    expect(a.log.filter(line => /^[bc]: /.test(line))).toEqual([])
    story.untilOne('a', 'b', 'c')
    expect(story.faults).toEqual([])
  }
})

test('the lease of a former leader counts also after a further change of the view', { tags: 'slow' }, () => {
  for (let seed = 1; seed <= 5; seed++) {
    const story = new Story({ seed })
    const [a, b] = story.group('a', 'b', 'c')
    story.run(500 + 37 * seed)
    story.split('a')
    story.until(() => b.view === 'b c')
    const [d] = story.start('d')
    const isLeadingAlone = () => leaderOf(story, a) !== 'a' || leaderOf(story, b) !== 'b'
    while (leaderOf(story, d) !== 'b') {
      story.run(1)
      expect(isLeadingAlone()).toBe(true)
    }
    expect(b.view).toBe('b c d')
  }
})
