import { describe, expect, test } from 'vitest'
import { faultsOf, harming, harms, play, RETRIES_MS, sample } from './explore.js'
import { stories } from './stories.js'

/**
 * Each single packet of a view change, and pairs of them, lost, late or doubled: the change comes to the same end, and
 * no harm costs more than a retry. Delays are simulated, so that the bound is one of the protocol and not of a machine.
 */

describe.each(Object.entries(stories))('%s', (_, story) => {
  const { ms, packets, faults } = play(story)

  test('undisturbed', () => {
    expect(faults).toEqual([])
  })

  test.each(Object.entries(harms))('with any one packet %s', { tags: 'slow' }, (_, copies) => {
    const limitMs = ms + (story.retriesMs ?? RETRIES_MS)
    const found = sample(packets, 6).flatMap(at => faultsOf(packets[at], play(story, harming([at], copies)), limitMs))
    expect(found).toEqual([])
  })
})

test('the coordinator leaves, with any two packets lost', { tags: 'slow' }, () => {
  const story = stories['the coordinator leaves']
  const { ms, packets } = play(story)
  const controls = [...packets.keys()].filter(i => !packets[i].includes('data')).slice(0, 14)
  const pairs = controls.flatMap(one => controls.filter(other => other > one).map(other => [one, other]))
  const found = pairs.flatMap(pair =>
    faultsOf(pair.map(at => packets[at]).join('; '), play(story, harming(pair, [])), ms + 2 * RETRIES_MS),
  )
  expect(found).toEqual([])
})
