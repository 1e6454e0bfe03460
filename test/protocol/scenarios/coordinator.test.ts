// @module-tag slow

import { describe, expect, test } from 'vitest'
import { Story, viewsOf } from './story.js'

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g'] as const

/** Moments of a view change at which its coordinator may die. */
const STEPS: readonly { readonly at: string; readonly strike: (story: Story, name: string) => void }[] = [
  { at: 'after Prepare reached one', strike: (story, name) => story.diesOf(name, 'prepare', 1) },
  { at: 'after Prepare reached all', strike: (story, name) => story.diesOf(name, 'prepare', Infinity) },
  { at: 'after some promises', strike: (story, name) => story.diesWith(name, 'promise', 2) },
  { at: 'after Fill reached two', strike: (story, name) => story.diesOf(name, 'fill', 2) },
  { at: 'after some had filled', strike: (story, name) => story.diesWith(name, 'filled', 1) },
  { at: 'after Accept reached one', strike: (story, name) => story.diesOf(name, 'accept', 1) },
  { at: 'after all had accepted', strike: (story, name) => story.diesWith(name, 'accepted', 4) },
  { at: 'after Decide reached one', strike: (story, name) => story.diesOf(name, 'decide', 1) },
]

/**
 * Seven members. Some miss a message of the last one, and get it only once `asker` (default: any member) sends a fill.
 * So the next view change has packets to fetch.
 */
function sevenWithSomethingToFill(asker?: string): Story {
  const story = new Story()
  story.group(...NAMES)
  const end = story.losing(({ is, to, from }) => {
    if (is === 'fill' && from === (asker ?? from)) end()
    return is === 'data' && to !== 'f' && to !== 'd'
  })
  story.member('g').send('g#0:')
  story.run(2)
  return story
}

describe('the coordinator dies in the middle of a change', () => {
  for (const { at, strike } of STEPS) {
    test(`${at}: another member completes it`, () => {
      const story = sevenWithSomethingToFill()
      strike(story, 'a')
      story.member('e').leave(story.nowMs)
      story.untilOne('b', 'c', 'd', 'f', 'g')
      expect(story.faults).toEqual([])
      story.until(() => story.member('e').log.includes('closed'))
      for (const name of ['b', 'c', 'd', 'f']) expect(story.member(name).log).toContain('g: g#0:')
    })

    test(`${at}, and then its successor, and the successor of that one`, () => {
      const story = sevenWithSomethingToFill(/[Ff]ill/.test(at) ? 'c' : undefined)
      for (const name of ['a', 'b', 'c']) strike(story, name)
      story.start('h')
      story.untilOne('d', 'e', 'f', 'g', 'h')
      expect(story.faults).toEqual([])
      for (const name of ['d', 'e', 'f']) expect(story.member(name).log).toContain('g: g#0:')
      // No more views than the deaths, the join and the new voter need.
      for (const name of ['d', 'e', 'f', 'g']) expect(viewsOf(story.member(name)).length).toBeLessThanOrEqual(6)
    })

    test(`${at}, together with its host`, () => {
      const story = sevenWithSomethingToFill()
      strike(story, 'a')
      // A host that is gone does not even refuse.
      const end = story.losing(() => {
        if (!story.member('a').isClosed) return false
        story.member('a').isClosed = false
        story.vanishes('a')
        return false
      })
      story.start('h')
      story.untilOne('b', 'c', 'd', 'e', 'f', 'g', 'h')
      end()
      expect(story.faults).toEqual([])
    })
  }

  test('and one member leaves, another dies and a third joins while packets are fetched', () => {
    const story = sevenWithSomethingToFill()
    story.losing(({ is, to }) => is === 'data' && to === 'b')
    story.member('e').leave(story.nowMs)
    story.until(() => story.sent.some(({ is }) => is === 'fill'))
    story.start('h')
    story.member('d').leave(story.nowMs)
    story.crash('a')
    story.run(100)
    story.heal()
    story.untilOne('b', 'c', 'f', 'g', 'h')
    expect(story.faults).toEqual([])
    expect(story.member('b').log).toContain('g: g#0:')
  })
})
