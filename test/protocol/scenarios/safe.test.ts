import { describe, expect, test } from 'vitest'
import { causal, fifo, safe, total } from './orders.js'
import { deliveriesOf, Story } from './story.js'

const crowd = (count: number) => Array.from({ length: count }, (_, i) => `m${i}`)

describe('in a group too large for every member to report to every other', { tags: 'slow' }, () => {
  test('the messages before a safe one are safe too, though their sender is idle', () => {
    const story = new Story()
    const members = story.group(...crowd(18))
    members[5].send('plain', null, total)
    story.run(600)
    members[7].send('safe', null, safe(total))
    story.until(() => members.every(member => deliveriesOf(member).includes('2 m7: safe!')), 2_000)
  })

  test('the packet that states that all members hold the message may be lost', () => {
    const story = new Story()
    const members = story.group(...crowd(18))
    const lost = story.losing(({ is, to }) => is === 'announce' && to === 'm3')
    members[7].send('safe', null, safe(fifo))
    story.run(100)
    lost()
    story.until(() => members.every(member => deliveriesOf(member).includes('- m7: safe!')), 2_000)
  })

  test('the safe packet may have the number 0', () => {
    const story = new Story()
    const members = story.group(...crowd(18))
    // The first packet is number -16, with the sign of 32 bits.
    for (let i = 0; i < 16; i++) {
      members[7].send('plain', null, fifo)
      story.run(2)
    }
    story.run(600)
    members[7].send('safe', null, safe(fifo))
    story.until(() => members.every(member => deliveriesOf(member).includes('- m7: safe!')), 2_000)
  })
})

describe('a view that closes while a message waits to be safe', () => {
  test('does not keep the members busy', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c')
    story.losing(({ is, to }) => is === 'data' && to === 'c')
    story.losing(({ is }) => is === 'promise')
    a.send('safe', null, safe(fifo))
    story.run(5)
    story.start('d')
    story.until(() => story.sent.some(({ is, to }) => is === 'prepare' && to === 'b'))
    story.run(20)
    let turns = 0
    for (const each of [a, b]) {
      const { endTurn } = each.engine
      each.engine.endTurn = nowMs => {
        turns++
        endTurn.call(each.engine, nowMs)
      }
    }
    story.run(200)
    expect(turns).toBeLessThan(100)
  })
})

describe('a message is safe only if all members hold', () => {
  test('the message itself, also after the packet numbers have wrapped', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b', 'c')
    for (let i = 0; i < 20; i++) {
      a.send('plain', null, fifo)
      story.run(2)
    }
    story.run(600)
    const repair = story.losing(({ is, to }) => is === 'data' && to === 'c')
    a.send('safe', null, safe(fifo))
    story.run(60)
    expect(deliveriesOf(b)).not.toContain('- a: safe!')
    repair()
    story.until(() => deliveriesOf(b).includes('- a: safe!'), 2_000)
  })

  test('its causal past, which may be lost if one member alone holds it (C8 i)', { tags: 'slow' }, () => {
    // 1. a's question reaches b alone. 2. b answers, safe; all hold the answer. 3. a and b die.
    const story = new Story()
    const [a, b, c, d, e] = story.group('a', 'b', 'c', 'd', 'e')
    story.losing(({ from, to, is, rank }) => is === 'data' && rank === 0 && !(from === 'a' && to === 'b'))
    a.send('question', null, causal)
    story.run(3)
    b.send('answer', null, safe(causal))
    story.run(60)
    expect(deliveriesOf(b)).toEqual(['- a: question'])
    story.crash('a')
    story.crash('b')
    story.untilOne('c', 'd', 'e')
    for (const each of [c, d, e]) {
      expect(deliveriesOf(each)).toEqual([])
      expect(each.engine.counters.causalDropped).toBe(1)
    }
    expect(story.faults).toEqual([])
  })

  test('the messages of others that its sender had delivered before', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    const lost = story.losing(({ to, is, rank }) => is === 'data' && rank === 0 && to === 'c')
    a.send('first', null, causal)
    story.run(3)
    b.send('second', null, safe(causal))
    story.run(60)
    expect([a, b, c].map(deliveriesOf)).toEqual([['- a: first'], ['- a: first'], []])
    lost()
    story.run(300)
    for (const each of [a, b, c]) expect(deliveriesOf(each)).toEqual(['- a: first', '- b: second!'])
  })

  test('every message with an earlier index in total order (C8 ii)', { tags: 'slow' }, () => {
    // 1. e's message reaches a alone, which orders it before b's safe message. 2. All hold b's message, and the order.
    const story = new Story()
    const [a, b, c, d, e] = story.group('a', 'b', 'c', 'd', 'e')
    story.losing(({ from, to, is, rank }) => is === 'data' && rank === 4 && !(from === 'e' && to === 'a'))
    e.send('unheard', null, total)
    story.run(3)
    b.send('safe', null, safe(total))
    story.run(60)
    for (const each of [b, c, d]) expect(deliveriesOf(each)).toEqual([])
    expect(deliveriesOf(a)).toEqual(['1 e: unheard'])
    story.crash('a')
    story.crash('e')
    story.untilOne('b', 'c', 'd')
    for (const each of [b, c, d]) expect(deliveriesOf(each)).toEqual(['1 b: safe?'])
    expect(story.faults).toEqual([])
  })

  test('the packet that orders it (C8)', { tags: 'slow' }, () => {
    // 1. All hold both messages. 2. Only b receives a's order packet.
    const story = new Story()
    const [a, b, c, d] = story.group('a', 'b', 'c', 'd')
    story.losing(({ to, is, rank }) => is === 'data' && rank === 0 && to !== 'b')
    const slow = story.losing(({ from, to, is }) => is === 'data' && from === 'd' && to === 'a')
    d.send('later', null, total)
    b.send('safe', null, safe(total))
    story.run(3)
    slow()
    story.run(60)
    for (const each of [a, b, c, d]) expect(deliveriesOf(each).filter(line => line.endsWith('!'))).toEqual([])
    story.crash('a')
    story.crash('b')
    story.run(2_000)
    expect(story.faults).toEqual([])
  })

  test('the earlier messages of its sender in FIFO order', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    const lost = story.losing(({ to, is }) => is === 'data' && to === 'c')
    a.send('plain', null, fifo)
    a.send('safe', null, safe(fifo))
    a.send('behind', null, fifo)
    story.run(40)
    for (const each of [a, b]) expect(deliveriesOf(each)).toEqual(['- a: plain'])
    lost()
    story.run(60)
    for (const each of [a, b, c]) expect(deliveriesOf(each)).toEqual(['- a: plain', '- a: safe!', '- a: behind'])
  })
})

describe('at the close of a view', () => {
  test('a safe message is delivered as safe at the close if a dead member did not hold it (C20)', () => {
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    story.losing(({ to, is }) => is === 'data' && to === 'c')
    for (const of of [fifo, causal, total]) a.send('m', null, safe(of))
    story.run(30)
    expect(deliveriesOf(b)).toEqual([])
    story.crash('c')
    story.untilOne('a', 'b')
    for (const each of [a, b]) expect(deliveriesOf(each)).toEqual(['- a: m?', '- a: m?', '1 a: m?'])
    expect(deliveriesOf(c)).toEqual([])
    expect(a.engine.counters).toMatchObject({ safeAtClose: 3, safeDelivered: 0 })
    expect(story.faults).toEqual([])
  })

  test('a member that has promised reports no more, so no later message becomes safe (C1)', { tags: 'slow' }, () => {
    // 1. Prepare reaches all but e. 2. They promise: they hold nothing of e. 3. e's safe message reaches them, and they
    // must not report it: e would deliver it as safe, die, and be the only one that did.
    const story = new Story()
    const [, , , , e] = story.group('a', 'b', 'c', 'd', 'e', 'f')
    story.losing(({ is, to }) => is === 'prepare' && to === 'e')
    story.member('f').leave(story.nowMs)
    story.until(() =>
      'bcd'.split('').every(name => story.sent.some(({ is, from }) => is === 'promise' && from === name)),
    )
    e.send('m', null, safe(fifo))
    story.run(300)
    expect(deliveriesOf(e)).toEqual([])
  })
})
