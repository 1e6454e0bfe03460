import { describe, expect, test } from 'vitest'
import { plus } from '../../../src/wire/seqno.js'
import { Story, viewsOf } from './story.js'

describe('a process that sleeps', { tags: 'slow' }, () => {
  test('for thirty seconds as coordinator of a view change learns its result', () => {
    for (const step of ['prepare', 'fill', 'accept']) {
      const story = new Story()
      const [a, b, c] = story.group('a', 'b', 'c', 'd')
      const lost = story.losing(({ is, to }) => is === 'data' && to === 'c')
      b.send('b#0:')
      story.member('d').leave(story.nowMs)
      if (step === 'accept') lost()
      story.until(() => story.sent.some(({ is, from }) => is === step && from === 'a'))
      story.sleeps('a', 30_000)
      lost()
      story.run(29_000)
      expect(b.view).toBe('b c')
      expect(c.view).toBe('b c')
      a.send('a#0:')
      story.untilOne('a', 'b', 'c')
      expect(a.log).toContain('excluded')
      // No member delivers the messages that it sent in a view that was closed long ago.
      for (const member of [b, c]) expect(member.log).not.toContain('a: a#0:')
      expect(story.faults).toEqual([])
    }
  })

  test('comes back though all members that knew the decisions have left', () => {
    // 1. c sleeps; a and b go on without it. 2. d joins. 3. a and b leave. 4. c wakes in a view of which d knows nothing.
    const story = new Story()
    const [a, b, c] = story.group('a', 'b', 'c')
    story.sleeps('c', 12_000)
    story.until(() => a.view === 'a b')
    const [d] = story.start('d')
    story.untilOne('a', 'b', 'd')
    a.leave(story.nowMs)
    b.leave(story.nowMs)
    story.until(() => a.isClosed && b.isClosed)
    expect(d.view).toBe('d')
    story.run(8_000)
    story.untilOne('d', 'c')
    expect(c.log).toContain('excluded')
    expect(c.log.filter(line => line.includes('blocked')).at(-1) ?? 'unblocked').toMatch(/^unblocked/)
    expect(story.faults).toEqual([])
  })

  test('and missed several views comes back', () => {
    const story = new Story()
    const [a, , c] = story.group('a', 'b', 'c', 'd')
    story.losing(({ is, to }) => is === 'decide' && to === 'c')
    story.member('d').leave(story.nowMs)
    story.until(() => a.view === 'a b c')
    story.sleeps('c', 5_000)
    story.heal()
    story.run(5_000)
    story.untilOne('a', 'b', 'c')
    expect(c.log).toContain('excluded')
    expect(story.faults).toEqual([])
  })
})

describe('an excluded member', () => {
  test('learns which of its packets were delivered (C19)', () => {
    const story = new Story()
    const [, , c] = story.group('a', 'b', 'c')
    c.send('c#0:')
    story.run(50)
    const { takenUpTo } = c.engine.progress(null)!
    story.split('c')
    c.send('c#1:')
    story.until(() => story.member('a').view === 'a b')
    story.heal()
    story.untilOne('a', 'b', 'c')
    const excluded = c.record.find(({ event }) => event.type === 'excluded')!.event
    expect(excluded).toMatchObject({ upTo: takenUpTo })
    for (const name of ['a', 'b']) {
      expect(story.member(name).log).toContain('c: c#0:')
      expect(story.member(name).log).not.toContain('c: c#1:')
    }
    expect(plus(takenUpTo, 1)).not.toBe(takenUpTo)
    expect(story.faults).toEqual([])
  })

  test('comes back at once the first time, and waits longer each time after', { tags: 'slow' }, () => {
    const story = new Story()
    const [a, , c] = story.group('a', 'b', 'c')
    const waits: number[] = []
    for (let i = 0; i < 4; i++) {
      story.sleeps('c', 2_000)
      story.until(() => a.view === 'a b')
      const before = c.log.length
      story.until(() => c.log.slice(before).includes('excluded'))
      waits.push(story.untilOne('a', 'b', 'c'))
    }
    expect(waits[0]).toBeLessThan(500)
    expect(waits[1]).toBeGreaterThan(900)
    expect(waits[3]).toBeGreaterThan(3_500)
    expect(story.faults).toEqual([])
  })
})

describe('a dead member', () => {
  test('is suspected as soon if others repair its packets: a repair with its rank is no sign of life', () => {
    const story = new Story()
    const [a, , c] = story.group('a', 'b', 'c', 'd')
    let repairs = 0
    const lost = story.losing(({ is, rank, from, to }) => {
      const isOfC = is === 'data' && rank === 2
      if (isOfC && from !== 'c' && to === 'a') repairs++
      return isOfC && to === 'd'
    })
    let isAccused = false
    story.losing(packet => {
      if (packet.is === 'suspect' && packet.from === 'a') isAccused ||= packet.control!.suspect!.accused!.includes(2)
      return false
    })
    c.send('c#0:')
    story.run(2)
    story.vanishes('c')
    expect(story.until(() => isAccused)).toBeLessThan(1_000)
    expect(repairs).toBeGreaterThan(1)
    lost()
    story.untilOne('a', 'b', 'd')
    for (const name of ['a', 'b', 'd']) expect(story.member(name).log[0]).toBe('c: c#0:')
    expect(a.log).not.toContain('excluded')
  })
})

describe('a joiner', () => {
  test('that is excluded at once does not return as the same incarnation, though it had repeated its request', () => {
    // 1. a proposes a view with d. d does not know that, repeats its request and answers another invitation. 2. d is in
    // the view, and its packets do not arrive any more. 3. a excludes d, and still has its answer. If a admitted d because
    // of that answer, d would take itself for a member that continued, with a message that the others do not have.
    const story = new Story()
    const [a] = story.group('a', 'b', 'c')
    const slow = story.losing(({ is, to }) => is === 'accepted' && to === 'a')
    const [d] = story.start('d')
    story.until(() => story.sent.some(({ is, from }) => is === 'accept' && from === 'a'))
    story.run(2)
    story.sent.length = 0
    story.until(() => story.sent.some(({ is }) => is === 'invite'))
    story.run(3)
    slow()
    story.until(() => d.view === 'a b c d' && a.view === 'a b c d')
    story.run(20)
    const mute = story.losing(({ from }) => from === 'd')
    d.send('d#0:')
    story.until(() => a.view === 'a b c', 2_000)
    mute()
    story.untilOne('a', 'b', 'c', 'd')
    expect(d.log).toContain('excluded')
    expect(story.faults).toEqual([])
  })
})

describe('one name (C26)', () => {
  test('a process that restarts before it is suspected replaces its old incarnation', { tags: 'slow' }, () => {
    for (const name of ['a', 'b', 'c']) {
      const story = new Story()
      story.group('a', 'b', 'c')
      story.crash(name)
      story.start(name)
      const others = ['a', 'b', 'c'].filter(other => other !== name)
      expect(story.untilOne(...others, `${name}'`)).toBeLessThan(1_500)
      expect(story.faults).toEqual([])
    }
  })

  test('a process may restart again before its first restart was admitted', () => {
    const story = new Story()
    story.group('a', 'b', 'c')
    story.crash('c')
    story.start('c')
    story.run(40)
    story.crash("c'")
    story.start('c')
    story.untilOne('a', 'b', "c''")
    expect(story.faults).toEqual([])
  })

  test('a second live process with the same name is refused', () => {
    for (const name of ['a', 'b', 'c']) {
      const story = new Story()
      const members = story.group('a', 'b', 'c')
      const [second] = story.start(name)
      story.until(() => second.isClosed)
      expect(second.log).toEqual(['closed ERR_TUTTI_NAME'])
      expect(members.flatMap(viewsOf)).toEqual([])
    }
  })

  test('a member that slept while another process took its name is refused when it wakes', { tags: 'slow' }, () => {
    const story = new Story()
    const [, b] = story.group('a', 'b', 'c')
    story.sleeps('b', 5_000)
    story.run(100)
    story.start('b')
    story.untilOne('a', 'c', "b'")
    story.until(() => b.isClosed)
    expect(b.log.at(-1)).toBe('closed ERR_TUTTI_NAME')
    expect(story.faults).toEqual([])
  })
})

describe('many processes at once', () => {
  test('twelve processes that start at the same time become one group', { tags: 'slow' }, () => {
    const names = [...'abcdefghijkl']
    for (let seed = 1; seed <= 3; seed++) {
      const story = new Story({ seed })
      story.start(...names)
      story.untilOne(...names)
      for (const name of names) expect(viewsOf(story.member(name)).length).toBeLessThan(8)
      expect(story.faults).toEqual([])
    }
  })

  test('many processes join while the coordinators die', { tags: 'slow' }, () => {
    const story = new Story()
    story.group('a', 'b', 'c', 'd', 'e')
    for (const name of ['f', 'g', 'h', 'i']) {
      story.start(name)
      story.run(15)
    }
    story.crash('a')
    story.run(30)
    story.crash('b')
    story.start('j', 'k')
    story.untilOne(...'cdefghijk')
    for (const name of 'cde') expect(viewsOf(story.member(name)).length).toBeLessThan(14)
    expect(story.faults).toEqual([])
  })

  test('a joiner whose only partner dies with its host waits, and reports that', () => {
    const story = new Story()
    const [a] = story.start('a')
    story.until(() => a.view === 'a')
    const [b] = story.start('b')
    story.until(() => b.view === 'a b')
    story.vanishes('a')
    story.run(3_000)
    expect(b.log.at(-1)).toBe('blocked no-quorum: a')
    expect(b.engine.isStranded).toBe(true)
    b.reform(story.nowMs)
    story.untilOne('b')
  })
})
