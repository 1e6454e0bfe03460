import { describe, expect, test } from 'vitest'
import { STATUS_MS } from '../../../src/wire/timing.js'
import type { Member, Packet } from '../engine/harness.js'
import { fifo, safe } from './orders.js'
import { deliveriesOf, Story } from './story.js'

/** More members than may all report to all. */
const crowd = Array.from({ length: 18 }, (_, i) => `m${i}`)

/** Sends whenever the window has room, for so long; returns the number of messages that the group took. */
function sendFor(ms: number, story: Story, sender: Member): number {
  let count = 0
  for (const endMs = story.nowMs + ms; story.nowMs < endMs; story.run(1)) count += sender.fill()
  return count
}

describe('acknowledgements', () => {
  test('a receiver acknowledges consumed packets only, so one that does not read closes the window (C16)', {
    tags: 'slow',
  }, () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b')
    const window = a.fill()
    story.run(STATUS_MS)
    b.isReading = false
    const taken = sendFor(4 * STATUS_MS, story, a)
    expect(taken).toBeLessThan(2 * window)
    expect(b.unread.flatMap(delivery => delivery.messages())).toHaveLength(taken)
    b.read()
    story.until(() => a.log.includes('drain'))
  })

  test('a receiver acknowledges several times in a window, so the sender does not wait for the periodic status (C22)', {
    tags: 'slow',
  }, () => {
    const story = new Story()
    const [a] = story.group('a', 'b', 'c')
    const window = a.fill()
    expect(sendFor(STATUS_MS / 2, story, a)).toBeGreaterThan(10 * window)
  })

  test('each member acknowledges a safe message at the end of the turn that received it (C22)', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    a.send('m', null, safe(fifo))
    const ms = story.until(() => [a, b, c].every(member => deliveriesOf(member).includes('- a: m!')))
    expect(ms).toBeLessThan(STATUS_MS / 25)
  })

  test('in a large group each member acknowledges a safe message to its sender alone (C22)', { tags: 'slow' }, () => {
    const story = new Story()
    const members = story.group(...crowd)
    members[1].send('m', null, safe(fifo))
    story.run(10)
    // If each member reported to all, m2 would receive one report from each of them.
    expect(story.sent.filter(({ to }) => to === 'm2').length).toBeLessThan(crowd.length / 2)
    story.until(() => members.every(member => deliveriesOf(member).includes('- m1: m!')))
  })

  test('a sender keeps its rate under random loss (C23)', { tags: 'slow' }, () => {
    const story = new Story()
    const [a] = story.group('a', 'b', 'c', 'd')
    const withoutLoss = sendFor(STATUS_MS, story, a)
    story.losing(({ is }) => is === 'data' && story.random() % 100 === 0)
    expect(sendFor(STATUS_MS, story, a)).toBeGreaterThan(withoutLoss / 2)
    expect(a.engine.counters.repairsSent).toBeGreaterThan(10)
  })
})

describe('requests for lost packets', () => {
  const nacksOf = (story: Story) => story.sent.filter(({ is }) => is === 'nack')

  test('members of a large group wait for random times, so one request serves all of them (C24)', {
    tags: 'slow',
  }, () => {
    const story = new Story()
    const [a] = story.group(...crowd)
    const losses = 10
    let requests = 0
    for (let i = 0; i < losses; i++) {
      const lost = story.losing(({ is }) => is === 'data')
      a.send(`lost ${i}`)
      story.run(1)
      lost()
      a.send(`next ${i}`)
      story.sent.length = 0
      story.run(100)
      requests += new Set(nacksOf(story).map(({ from }) => from)).size
    }
    expect(requests / losses).toBeLessThan(crowd.length / 4)
  })

  test('a member requests packets at the end of its turn, so it requests none that wait in its socket (C24)', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b')
    const packets: Packet[] = []
    const held = story.losing(packet => packet.from === 'a' && packets.push(packet) > 0)
    for (const message of ['first', 'second']) {
      a.send(message)
      story.run(1)
    }
    held()
    // b reads the second packet before the first one, both in one turn.
    const data = packets.filter(({ is }) => is === 'data')
    for (const { bytes } of data.reverse()) b.arrive(bytes, a.engine.self.endpoint)
    story.run(50)
    expect(deliveriesOf(b)).toEqual(['- a: first', '- a: second'])
    expect(nacksOf(story)).toEqual([])
  })

  test('the tail probe reveals the loss of a last packet within milliseconds (C24)', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b')
    const lost = story.losing(({ is }) => is === 'data')
    a.send('last')
    story.run(1)
    lost()
    expect(story.until(() => b.log.includes('a: last'))).toBeLessThan(15)
  })
})
