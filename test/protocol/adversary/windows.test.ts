import { expect, test } from 'vitest'
import type { Member } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'

/** Schedules that broke flow control, and its bounds on memory and waiting. */

const messages = ({ log }: Member): string[] => log.filter(line => /^\w: /.test(line))

test('a window that is closed by the number of its packets is not tried again and again', { tags: 'slow' }, () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  b.isReading = false
  for (let ms = 0; ms < 200; ms++) story.in(ms, () => a.post(1, 0))
  story.run(300)
  const { turns } = a
  story.run(1_000)
  // What remains are reports, probes and their answers.
  expect(a.turns - turns).toBeLessThan(150)
  b.read()
  story.until(() => messages(b).length === 200)
  expect(story.check(true)).toEqual([])
})

test.each(['a', 'b'])('members may choose windows of different sizes, and %s sends', { tags: 'slow' }, sender => {
  const story = new Story({ config: { receiveBufferBytes: 4_194_304 } })
  const [a] = story.startWith({ windowBytesMax: 1_048_576 }, 'a')
  story.until(() => a.view === 'a')
  const [b] = story.startWith({ windowBytesMax: 16_384 }, 'b')
  story.untilOne('a', 'b')
  let count = 0
  story.losing(({ is }) => is === 'data' && ++count % 7 === 3)
  story.member(sender).post(500, 450)
  story.until(() => messages(a).length === 500 && messages(b).length === 500)
  expect(story.check(true)).toEqual([])
})

test('a whole window that is lost is requested, though no packet says how much of the last one is stable', () => {
  // A window of 100 packets, in a ring of 128.
  const story = new Story({ config: { receiveBufferBytes: 204_800 } })
  const [a, b] = story.group('a', 'b')
  a.post(1, 44_000)
  story.until(() => messages(b).length === 1)
  story.run(20)
  story.losing(({ is }) => is === 'data', 50)
  a.post(1, 44_000)
  story.run(50)
  story.until(() => messages(b).length === 2)
})

test('a slow reader holds a window of each sender, and loses nothing', { tags: 'slow' }, () => {
  const story = new Story()
  const members = story.group('a', 'b', 'c', 'd')
  const [a, b, c, d] = members
  d.isReading = false
  for (const member of [a, b, c]) member.post(4, 200_000)
  story.run(3_000)
  // The first message of each is larger than the window: it is taken whole, and with it what fits the window behind it.
  const held = d.unread.flatMap(delivery => delivery.messages()).reduce((sum, { length }) => sum + length, 0)
  expect(held).toBeLessThanOrEqual(3 * 200_000)
  d.read()
  story.until(() => members.every(member => messages(member).length === 12))
  expect(story.check(true)).toEqual([])
})

test('a message of no bytes arrives, in windows that wrap', { tags: 'slow' }, () => {
  const story = new Story()
  const members = story.group('a', 'b')
  const [a, b] = members
  let count = 0
  story.losing(() => ++count % 5 === 0)
  a.post(300, 0)
  b.post(300, 0)
  for (let ms = 0; ms < 50; ms++) story.in(ms, () => a.post(1, 0))
  story.until(() => members.every(member => messages(member).length === 650))
  expect(story.check(true)).toEqual([])
})

test('a leaver waits for the messages that a closed window holds back, but not for ever', { tags: 'slow' }, () => {
  const story = new Story()
  const [a, b, c] = story.group('a', 'b', 'c')
  c.isReading = false
  b.post(2_000, 400)
  story.run(100)
  b.leave(story.nowMs)
  story.until(() => b.isClosed)
  expect(b.log.at(-1)).toBe('closed ERR_TUTTI_LEAVE_TIMEOUT')
  story.untilOne('a', 'c')
  c.read()
  a.post(3)
  story.until(() => messages(c).filter(line => line.startsWith('a')).length === 3)
  expect(story.check(true)).toEqual([])
})

test('a message that waits behind one larger than the window is sent before its sender leaves', {
  tags: 'slow',
}, () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b')
  b.post(12, 70_000)
  b.leave(story.nowMs)
  story.until(() => b.isClosed)
  expect(b.log.at(-1)).toBe('closed')
  expect(messages(a)).toHaveLength(12)
})
