// @module-tag slow

import { expect, test } from 'vitest'
import { Story, viewsOf } from './story.js'

test('new processes do not vote for crashed members, so the group waits for an operator if hosts are silent (C11)', () => {
  const story = new Story()
  const [a, b] = story.group('a', 'b', 'c', 'd', 'e')
  for (const name of ['c', 'd', 'e']) story.vanishes(name)
  story.start('c', 'd', 'e')
  story.run(10_000)
  for (const member of [a, b]) {
    expect(viewsOf(member)).toEqual([])
    expect(member.log.at(-1)).toBe('blocked no-quorum: c d e')
  }
  a.reform(story.nowMs)
  story.untilOne('a', 'b', "c'", "d'", "e'")
  expect(story.faults).toEqual([])
})
