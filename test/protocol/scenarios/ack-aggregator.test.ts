import { describe, expect, test } from 'vitest'
import { FIRST_SEQ } from '../../../src/wire/seqno.js'
import { Simulation } from '../../setup/any-hosts.js'
import { control } from '../hostile/forge.js'
import { fifo, safe, total } from './orders.js'
import { deliveriesOf, Story } from './story.js'

function five() {
  const story = new Story()
  const members = story.group(...'abcde')
  return { story, members, delivered: () => members.filter(member => deliveriesOf(member).length > 0).length }
}

describe.each([
  ['total', total, 4],
  ['FIFO', fifo, 3],
])('a safe message in %s order among five', (_, order, hops) => {
  test('costs one report of each member, and one result', { tags: 'slow' }, () => {
    const { story, members, delivered } = five()
    members[1].send('x', null, safe(order))
    story.run(1 + hops)
    expect(delivered()).toBe(5)
    story.run(50)
    const feedback = story.sent.filter(({ is }) => ['ack', 'report', 'announce'].includes(is))
    expect(feedback.filter(({ isMulticast }) => !isMulticast).map(({ to }) => to)).toEqual(Array(hops).fill('a'))
    expect(feedback.filter(({ to }) => to === 'e').map(({ control }) => control.ack?.stable)).toEqual([true])
  })

  test.each([...'ae'])('is delivered nowhere while %s lacks it', name => {
    const { story, members, delivered } = five()
    const end = story.losing(({ is, to, rank }) => is === 'data' && to === name && rank !== 0)
    members[1].send('x', null, safe(order))
    story.run(200)
    expect(delivered()).toBe(0)
    end()
    story.until(() => delivered() === 5, 500)
  })

  test('is delivered soon although all that the sequencer collects is lost', { tags: 'slow' }, () => {
    const { story, members, delivered } = five()
    story.losing(({ is }) => is === 'ack' || is === 'beat')
    members[1].send('x', null, safe(order))
    expect(story.until(() => delivered() === 5)).toBeLessThan(50)
  })
})

test('only the sequencer can declare packets stable', () => {
  const { story, members, delivered } = five()
  const [, b, c] = members
  story.losing(({ is, to }) => is === 'data' && to === 'e')
  b.send('x', null, safe(fifo))
  story.run(5)
  const { tag, rank } = story.sent.find(({ is }) => is === 'data')!
  const ack = { origins: [rank], received: [FIRST_SEQ >>> 0], stable: true }
  c.arrive(control('test', { ack }, { tag, rank })[0], b.engine.self.endpoint)
  story.run(5)
  expect([delivered(), c.engine.counters.dropped.malformed]).toEqual([0, 1])
})

test('spacing the order runs does not slow a sender that awaits each message', { tags: 'slow' }, async () => {
  const sim = new Simulation({ seed: 1, latencyMs: [0.1, 0.1] })
  const groups = await Promise.all(
    [...'abcdefghij'].map(name => sim.join('g', { name, expect: 10, order: 'total', safe: true })),
  )
  for (const group of groups) group.on('message', () => {})
  await sim.run(500)
  const startMs = sim.nowMs
  for (let i = 0; i < 200; i++) await sim.until(groups[3].send('x'))
  // Each would take 2 ms if it waited.
  expect((sim.nowMs - startMs) / 200).toBeLessThan(0.8)
})
