import { expect, test } from 'vitest'
import type { Member, Packet } from '../engine/harness.js'
import { Story, viewsOf } from '../scenarios/story.js'

/** Schedules that broke the membership protocol, each as it happened. */

/** Loses the first packet for which the condition holds, and no other. */
function losingFirst(story: Story, isIt: (packet: Packet) => boolean): void {
  const end = story.losing(packet => {
    if (!isIt(packet)) return false
    end()
    return true
  })
}

const isWay = (is: string, from: string, to: string) => (packet: Packet) =>
  packet.is === is && packet.from === from && packet.to === to

const viewIdOf = ({ viewKey }: Member): number => Number(viewKey.split(' ')[0])
const hasLeft = ({ isClosed, error }: Member): boolean => isClosed && error === undefined

test('a leaver whose request the leaving coordinator missed leaves under the next coordinator', () => {
  const story = new Story()
  const [a, b, c] = story.group('a', 'b', 'c')
  losingFirst(story, isWay('wish', 'b', 'a'))
  a.leave(story.nowMs)
  story.in(3, () => b.leave(story.nowMs))
  story.until(() => hasLeft(a) && hasLeft(b) && c.view === 'c')
  expect(story.check(true)).toEqual([])
})

test('a request to join that arrives after its sender has left admits nobody', () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  story.copies = ({ is }) => (is === 'join' ? [0, 1_000] : [0])
  const [c] = story.start('c')
  story.until(() => a.view === 'a b c')
  c.leave(story.nowMs)
  story.until(() => hasLeft(c))
  story.run(1_500)
  expect([a.view, b.view]).toEqual(['a b', 'a b'])
  const [d] = story.start('d')
  story.until(() => d.view === 'a b d')
})

test('a joiner that gives up while the coordinator stands still is not admitted', () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  const [c] = story.start('c')
  story.until(() => story.sent.some(isWay('join', 'c', 'a')))
  a.pausedUntilMs = story.nowMs + 3_000
  story.in(4, () => c.leave(story.nowMs))
  story.until(() => hasLeft(c))
  story.run(3_000)
  expect([a.view, b.view]).toEqual(['a b', 'a b'])
})

test('a joiner that receives nothing is not admitted, and delays nobody', { tags: 'slow' }, () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  story.losing(({ to }) => to === 'deaf')
  const [, c] = story.start('deaf', 'c')
  story.until(() => c.view === 'a b c')
  story.run(5_000)
  expect([a.viewKey, b.view]).toEqual([c.viewKey, 'a b c'])
})

test('requests that were repeated while the view changed do not change it again', { tags: 'slow' }, () => {
  const story = new Story()
  const [a, b, c] = story.group('a', 'b', 'c')
  const viewId = viewIdOf(a)
  story.losing(({ is, from }) => is === 'promise' && from === 'b', 150)
  story.start('d')
  c.leave(story.nowMs)
  story.until(() => a.view === 'a b d')
  story.run(1_000)
  expect([viewIdOf(a), b.view, b.voters]).toEqual([viewId + 1, 'a b d', 3])
})

test('a leaver that missed the decision repeats its request, and the next change does not wait for it', {
  tags: 'slow',
}, () => {
  const story = new Story()
  const [a, , c] = story.group('a', 'b', 'c')
  losingFirst(story, isWay('decide', 'a', 'c'))
  c.leave(story.nowMs)
  story.until(() => a.view === 'a b')
  story.start('d')
  expect(story.until(() => hasLeft(c))).toBeLessThan(100)
  story.untilOne('a', 'b', 'd')
  expect(story.check(true)).toEqual([])
})

test('the last leaver stays until the others have received the decision', () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  losingFirst(story, isWay('decide', 'a', 'b'))
  a.leave(story.nowMs)
  b.leave(story.nowMs)
  expect(story.until(() => hasLeft(a) && hasLeft(b))).toBeLessThan(400)
})

test('the others do not wait for ever for a leaver that falls silent once the view is decided', () => {
  const story = new Story()
  const [, , c] = story.group('a', 'b', 'c')
  let isDecided = false
  story.losing(({ is, from }) => {
    isDecided ||= is === 'decide'
    return isDecided && from === 'c'
  })
  c.leave(story.nowMs)
  story.until(() => hasLeft(c))
  story.start('d')
  story.untilOne('a', 'b', 'd')
})

test('a joiner founds no group while the coordinator of one stands still in the middle of a view change', {
  tags: 'slow',
}, () => {
  const story = new Story()
  const [a, b, c] = story.group('a', 'b', 'c')
  const end = story.losing(({ is }) => {
    if (is === 'prepare') a.pausedUntilMs = story.nowMs + 4_000
    return false
  })
  c.leave(story.nowMs)
  story.run(100)
  end()
  const [d] = story.start('d')
  // A coordinator that stands still for so long is excluded and comes back; the lineage goes on.
  story.until(() => hasLeft(c) && story.isOne('a', 'b', 'd'))
  const lineages = [a, b, c, d].flatMap(({ record }) =>
    record.flatMap(({ event }) => (event.type === 'view' ? [event.view.lineage] : [])),
  )
  expect(new Set(lineages).size).toBe(1)
  expect(story.check(true)).toEqual([])
})

const TEN = [...'abcdefghij']

test.each([1, 2, 3, 4])(
  'ten members start, and the founder stands still before it founds (seed %i)',
  { tags: 'slow' },
  seed => {
    const story = new Story({ seed })
    const members = story.start(...TEN)
    const [founder] = members.toSorted((p, q) => (p.engine.self.incarnation < q.engine.self.incarnation ? -1 : 1))
    story.in(250, () => {
      founder.pausedUntilMs = story.nowMs + 10_000
    })
    story.untilOne(...TEN)
    expect(story.faults).toEqual([])
  },
)

test.each([1, 2, 3, 4])(
  'ten members that start at once are together after at most three views (seed %i)',
  { tags: 'slow' },
  seed => {
    const story = new Story({ seed })
    const members = story.start(...TEN)
    story.until(() => members.every(({ view }) => view.split(' ').length === 10))
    expect(viewIdOf(members[0])).toBeLessThanOrEqual(3)
    expect(story.faults).toEqual([])
  },
)

test('a leaver that stands still for ten seconds in the middle still leaves in order', { tags: 'slow' }, () => {
  for (const afterMs of [1, 2, 4, 6, 8]) {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    c.leave(story.nowMs)
    story.run(afterMs)
    c.pausedUntilMs = story.nowMs + 10_000
    story.until(() => c.isClosed)
    expect(c.error).toBeUndefined()
    story.until(() => a.view === 'a b' && b.view === a.view)
    const [d] = story.start('d')
    story.until(() => d.view === 'a b d')
  }
})

test('a blocked member probes a dead one at a bounded rate, though the host refuses at once', { tags: 'slow' }, () => {
  const story = new Story()
  const [, b] = story.group('a', 'b')
  // b has promised a next view, and cannot know whether a decided it: so b must not continue alone.
  story.diesOf('a', 'decide', 0)
  story.start('c')
  story.run(500)
  story.crash('c')
  story.run(2_500)
  const { probes, turns } = b
  story.run(10_000)
  expect(b.log).toEqual(['blocked no-quorum: a'])
  expect(b.probes - probes).toBeLessThan(10 * 25)
  expect(b.turns - turns).toBeLessThan(10 * 100)
})

test('a packet of a dead member that reaches one member alone, after its promise, is delivered by nobody', () => {
  const story = new Story()
  const [a, b, c, d] = story.group('a', 'b', 'c', 'd')
  let late: Uint8Array | null = null
  story.losing(({ is, from, to, bytes }) => {
    if (is === 'promise' && from === 'c') c.arrive(late!.slice(), d.engine.self.endpoint, story.nowMs + 1)
    if (is !== 'data' || from !== 'd') return false
    if (to === 'c') late ??= bytes
    return true
  })
  d.send('late')
  story.in(2, () => story.crash('d'))
  story.until(() => [a, b, c].every(({ view }) => view === 'a b c'))
  expect(late).not.toBeNull()
  for (const member of [a, b, c]) expect(member.log.filter(line => line.startsWith('d: '))).toEqual([])
  expect(story.check(true)).toEqual([])
})

test('a packet of a dead member that only one member holds is filled, though that member dies meanwhile', {
  tags: 'slow',
}, () => {
  for (const step of ['promise', 'fill', 'filled', 'accept', 'accepted', 'decide']) {
    const story = new Story()
    const [, , c, , e] = story.group('a', 'b', 'c', 'd', 'e')
    let isFilling = false
    story.losing(({ is, to }) => {
      isFilling ||= is === 'fill'
      if (is === step) story.crash('c')
      return is === 'data' && to !== 'c' && !isFilling
    })
    e.send('last')
    story.in(3, () => story.crash('e'))
    story.untilOne('a', 'b', 'd')
    story.run(500)
    expect(c.isClosed).toBe(true)
    expect(story.check(true)).toEqual([])
  }
})

test('a member that nobody receives learns which of its messages are lost, and comes back without them', {
  tags: 'slow',
}, () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b', 'c')
  b.post(2)
  story.run(100)
  const heard = story.losing(({ from }) => from === 'b')
  b.post(3)
  story.untilOne('a', 'c')
  story.run(500)
  heard()
  story.untilOne('a', 'b', 'c')
  b.post()
  story.run(500)
  const lost = b.record.flatMap(({ event }) => (event.type === 'lost' ? [`${event.id} ${event.code}`] : []))
  expect(lost).toEqual([3, 4, 5].map(id => `${id} ERR_TUTTI_EXCLUDED`))
  expect(a.log.filter(line => line.startsWith('b: ')).map(line => line[3])).toEqual(['0', '1', '5'])
  expect(viewsOf(a).at(-1)).toBe('a c b')
  expect(story.check(true)).toEqual([])
})

test('all leave, and the last one to stay is not the one that decided', () => {
  const story = new Story()
  const members = story.group('a', 'b', 'c')
  // So the next view has b alone in it, and a has decided it.
  losingFirst(story, isWay('wish', 'b', 'a'))
  for (const member of members) member.leave(story.nowMs)
  expect(story.until(() => members.every(hasLeft))).toBeLessThan(300)
})
