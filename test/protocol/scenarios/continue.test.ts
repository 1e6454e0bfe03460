import { describe, expect, test } from 'vitest'
import type { Member } from '../engine/harness.js'
import { Story } from './story.js'

const config = { rules: { failureTimeoutMs: 600, slowMs: 0, continues: true, logged: false } }

const isPrimary = ({ engine }: Member): boolean => engine.view.primary
const lineageOf = ({ engine }: Member): string => engine.view.lineage

describe("partition 'continue'", () => {
  test.each([1, 2, 3, 4, 5])(
    'both sides continue, and the history of the quorum wins (seed %i)',
    { tags: 'slow' },
    seed => {
      const story = new Story({ seed, config })
      const [a, b, c, d, e] = story.group('a', 'b', 'c', 'd', 'e')
      const history = lineageOf(a)
      const end = story.split('a', 'b')
      // a was the leader, but c, d and e are the quorum.
      story.until(() => a.view === 'a b' && b.view === 'a b' && c.view === 'c d e')
      expect([a, b, c, d, e].map(isPrimary)).toEqual([false, false, true, true, true])
      a.send('on the small side')
      c.send('on the large side')
      story.until(() => b.log.includes('a: on the small side') && e.log.includes('c: on the large side'))
      end()
      story.untilOne('a', 'b', 'c', 'd', 'e')
      for (const member of [a, b, c, d, e]) expect(lineageOf(member)).toBe(history)
      expect([a, b].map(({ log }) => log.includes('merged lost'))).toEqual([true, true])
      expect(c.log).toContain('merged won')
      expect(story.faults).toEqual([])
    },
  )

  test('three sides without a quorum continue, and become one group', { tags: 'slow' }, () => {
    for (let seed = 1; seed <= 5; seed++) {
      const story = new Story({ seed, config })
      const members = story.group('a', 'b', 'c')
      for (const name of ['a', 'b', 'c']) story.split(name)
      story.until(() => members.every(({ view }) => view.length === 1))
      story.run(1_000)
      story.heal()
      story.untilOne('a', 'b', 'c')
      expect(story.faults).toEqual([])
    }
  })

  test('the junior of two continues after the senior’s host has died', () => {
    const story = new Story({ config })
    const [, b] = story.group('a', 'b')
    story.run(1_000)
    story.vanishes('a')
    expect(story.until(() => b.view === 'b')).toBeLessThan(5_000)
    expect(isPrimary(b)).toBe(false)
  })

  test('a side of a side gives way to both', { tags: 'slow' }, () => {
    const story = new Story({ config })
    const [a, b, c, d, e] = story.group('a', 'b', 'c', 'd', 'e')
    const history = lineageOf(e)
    const first = story.split('a', 'b')
    story.until(() => a.view === 'a b' && b.view === 'a b' && c.view === 'c d e')
    story.split('b')
    story.until(() => b.view === 'b')
    first()
    story.heal()
    story.untilOne('a', 'b', 'c', 'd', 'e')
    expect(lineageOf(d)).toBe(history)
    expect(story.faults).toEqual([])
  })
})
