// @module-tag slow

import { expect, test } from 'vitest'
import { SOAK } from '../../tier.js'
import { faultsOf, killing, play, type Scenario, sample } from './explore.js'
import { everybodySends } from './stories.js'

/**
 * At each single packet of a join, of a leave and of a change that excludes a dead member, another process dies; the
 * packet itself arrives, is lost, comes late or twice. The survivors end in one view, and all promises are kept.
 */

const stories: Record<string, Scenario & { readonly victims: readonly string[] }> = {
  'one joins': {
    group: ['a', 'b', 'c'],
    begin(story, a, b, c) {
      everybodySends(story, a, b, c)
      story.start('d')[0].post(2)
    },
    stay: ['a', 'b', 'c', 'd'],
    victims: ['a', 'c', 'd'],
  },
  'one leaves': {
    group: ['a', 'b', 'c', 'd'],
    begin(story, a, b, _, d) {
      everybodySends(story, a, b)
      d.post(3)
      d.leave(story.nowMs)
    },
    stay: ['a', 'b', 'c'],
    victims: ['a', 'b', 'd'],
  },
  'the coordinator leaves': {
    group: ['a', 'b', 'c', 'd'],
    begin(story, a, b, c) {
      everybodySends(story, b, c)
      a.post(3)
      a.leave(story.nowMs)
    },
    stay: ['b', 'c', 'd'],
    victims: ['a', 'b'],
  },
  'one has died': {
    group: ['a', 'b', 'c', 'd', 'e'],
    begin(story, a, b, _, d, e) {
      everybodySends(story, a, b, d)
      e.post(3)
      story.in(2, () => story.crash('e'))
    },
    stay: ['a', 'b', 'c', 'd', 'e'],
    victims: ['a', 'b', 'd'],
  },
  'the coordinator has died': {
    group: ['a', 'b', 'c', 'd', 'e'],
    begin(story, a, b, _, d) {
      everybodySends(story, b, d)
      a.post(3)
      story.in(2, () => story.crash('a'))
    },
    stay: ['a', 'b', 'c', 'd', 'e'],
    victims: ['b', 'c'],
  },
}

const fates = { arrives: [0], 'is lost': [], 'is late': [1_000], 'comes twice': [0, 400] }
/** A crash costs its detection, and a ballot or two more. */
const LIMIT_MS = 3_000

const cases = Object.entries(stories).flatMap(([name, story]) => story.victims.map(victim => ({ name, story, victim })))

test.each(cases)('$name: $victim dies at any one packet', ({ story, victim }) => {
  const { ms, packets, faults } = play(story)
  expect(faults).toEqual([])
  const found = sample(packets, 7).flatMap((at, i) =>
    Object.entries(fates)
      .filter((_, n) => SOAK || n === i % 4)
      .flatMap(([fate, copies]) =>
        faultsOf(`${packets[at]} ${fate}`, play(story, killing(victim, at, copies)), ms + LIMIT_MS),
      ),
  )
  expect(found).toEqual([])
})
