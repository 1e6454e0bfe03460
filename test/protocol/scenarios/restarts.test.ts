import { describe, expect, test } from 'vitest'
import type { Member } from '../engine/harness.js'
import { Story } from './story.js'

const lineageOf = ({ engine }: Member): string => engine.view.lineage

describe('a joiner', () => {
  test('sends the decision that admitted it to a member that has not received it (C4)', () => {
    const story = new Story()
    const [, b] = story.group('a', 'b')
    const recovers = story.losing(({ is, to }) => is === 'decide' && to === 'b')
    const [c] = story.start('c')
    story.until(() => c.view === 'a b c')
    expect(b.view).toBe('a b')
    story.crash('a')
    recovers()
    story.untilOne('b', 'c')
    expect(story.faults).toEqual([])
  })

  test('gets no vote if the joiners could then outvote the members', () => {
    const story = new Story()
    const [a] = story.start('a')
    story.until(() => a.view === 'a')
    const [b, c] = story.start('b', 'c')
    story.until(() => b.view !== '' && c.view !== '')
    expect([a.view.split(' ').length, a.voters]).toEqual([3, 2])
    story.crash('b')
    story.crash('c')
    story.untilOne('a')
    expect(story.faults).toEqual([])
  })
})

test('a joiner without a vote looks for a group anew if all voters die with their hosts', { tags: 'slow' }, () => {
  const story = new Story()
  const [a] = story.start('a')
  story.until(() => a.view === 'a')
  const [b, c] = story.start('b', 'c')
  story.until(() => b.view !== '' && c.view !== '')
  const [, voter, joiner] = a.view.split(' ')
  story.vanishes('a')
  story.vanishes(voter)
  story.start('d')
  expect(story.untilOne(joiner, 'd')).toBeLessThan(6_000)
  expect(story.faults).toEqual([])
})

test.each([
  ['the most senior member', 0],
  ['the most junior member', -1],
])('%s of three is killed again and again, each time as soon as all vote', { tags: 'slow' }, (_, rank) => {
  for (let seed = 1; seed <= 3; seed++) {
    const story = new Story({ seed })
    story.group('a', 'b', 'c')
    const living = ['a', 'b', 'c']
    for (let i = 0; i < 6; i++) {
      const order = story.member(living[0]).view.split(' ')
      const at = living.findIndex(key => key.startsWith(order.at(rank)!))
      const [dead] = living.splice(at, 1)
      story.crash(dead)
      story.start(dead[0])
      living.push([...story.members.keys()].at(-1)!)
      expect(story.untilOne(...living)).toBeLessThan(2_000)
    }
    expect(story.faults).toEqual([])
  }
})

describe('the junior of two', () => {
  test('continues alone if the senior’s process dies, and keeps all messages', () => {
    const story = new Story()
    const [, b] = story.group('a', 'b')
    story.run(1_000)
    const before = lineageOf(b)
    story.crash('a')
    b.send('after the crash')
    expect(story.until(() => b.view === 'b')).toBeLessThan(1_000)
    expect(b.log).toContain('b: after the crash')
    expect(b.log.filter(line => line.startsWith('lost'))).toEqual([])
    // A new lineage: if a had continued against all evidence, the two would merge.
    expect(lineageOf(b)).not.toBe(before)
    story.start('a')
    story.untilOne('b', "a'")
    expect(story.faults).toEqual([])
  })

  test('continues though a process of another group has taken the port of the dead senior', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b')
    story.run(1_000)
    story.crash('a')
    story.startWith({ group: 'other', endpoint: a.engine.self.endpoint }, 'x')
    expect(story.until(() => b.view === 'b')).toBeLessThan(1_000)
    expect(story.faults).toEqual([])
  })

  test('blocks if the senior could have excluded it before it died', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b')
    story.run(1_000)
    story.cut('b', 'a')
    story.run(400)
    story.cut('a', 'b')
    story.until(() => a.view === 'a')
    story.crash('a')
    story.heal()
    story.run(3_000)
    expect(b.log).toEqual(['blocked no-quorum: a'])
    expect(b.view).toBe('a b')
  })

  test('blocks if its own host was suspended, because the senior may have excluded it meanwhile', () => {
    const story = new Story()
    const [a, b] = story.group('a', 'b')
    story.run(1_000)
    b.suspend(story.nowMs, 10_000)
    story.losing(({ to }) => to === 'b', 10_000)
    story.until(() => a.view === 'a')
    const [c] = story.start('c')
    story.until(() => c.view === 'a c')
    story.crash('a')
    story.crash('c')
    story.run(15_000)
    expect(b.view).toBe('a b')
    expect(b.log.at(-1)).toBe('blocked no-quorum: a')
  })

  test('waits for a second process if it has promised the senior a next view, which may have been decided', {
    tags: 'slow',
  }, () => {
    const story = new Story()
    const [, b] = story.group('a', 'b')
    story.run(1_000)
    story.diesOf('a', 'decide', 0)
    story.start('c')
    story.run(500)
    story.crash('c')
    story.run(3_000)
    expect(b.view).toBe('a b')
    expect(b.log.at(-1)).toMatch(/^blocked/)
    story.start('d')
    story.untilOne('b', 'd')
    expect(story.faults).toEqual([])
  })
})

describe('a path that loses full-size packets and passes smaller ones', { tags: 'slow' }, () => {
  const NAMES = ['a', 'b', 'c', 'd']
  for (const where of ['to', 'from'] as const) {
    for (const rank of [0, 1, 3]) {
      test(`${where} member ${rank} of four: the others exclude it and continue, also if one leaves meanwhile`, () => {
        for (let seed = 1; seed <= 3; seed++) {
          const story = new Story({ seed })
          const members = story.group(...NAMES)
          const broken = NAMES[rank]
          const others = NAMES.filter(name => name !== broken)
          story.losing(packet => packet[where] === broken && packet.bytes.length > 480)
          if (seed === 2) story.losing(() => story.random() < 0.1 * 2 ** 32)
          const sender = where === 'from' ? members[rank] : story.member(others[1])
          sender.send('L'.repeat(2_000))
          const isLeaving = seed === 3
          if (isLeaving) story.member(others[2]).leave(story.nowMs)
          const staying = isLeaving ? others.slice(0, 2) : others
          expect(story.untilOne(...staying)).toBeLessThan(12_000)
          story.run(3_000)
          // It comes back only when it receives full-size packets again.
          for (const name of staying) expect(story.member(name).view.split(' ')).not.toContain(broken)
          story.heal()
          story.untilOne(...staying, broken)
          expect(story.faults).toEqual([])
        }
      })
    }
  }

  test.each(['to', 'from'] as const)(
    '%s one of twelve, which suppress each other’s NACKs: the others exclude it',
    where => {
      for (let seed = 1; seed <= 3; seed++) {
        const story = new Story({ seed })
        const names = [...'abcdefghijkl']
        const members = story.group(...names)
        const broken = names[4 * (seed - 1)]
        const others = names.filter(name => name !== broken)
        story.losing(packet => packet[where] === broken && packet.bytes.length > 480)
        const sender = where === 'from' ? story.member(broken) : members[5]
        sender.send('L'.repeat(2_000))
        expect(story.untilOne(...others)).toBeLessThan(12_000)
        expect(story.faults).toEqual([])
      }
    },
  )
})
