import { describe, expect, test } from 'vitest'
import { FEATURES } from '../../../src/wire/features.js'
import type { Packet } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'

const MESSAGE = 'e: e#0:'

/** e dies, and only `holders` have its last message. The others learn of it from the fill, which has just been sent. */
function untilFill(story: Story, holders: string): void {
  const ends = story.losing(({ is, to }) => (is === 'data' || is === 'beat') && !holders.includes(to))
  story.member('e').send('e#0:')
  story.run(1)
  story.crash('e')
  story.until(() => story.sent.some(({ is }) => is === 'fill'))
  ends()
}

function fiveVoters(): Story {
  const story = new Story()
  story.group('a', 'b', 'c', 'd', 'e')
  return story
}

const sentOf = (story: Story, kind: string): Packet[] => story.sent.filter(({ is }) => is === kind)
const standInOf = (story: Story) => sentOf(story, 'fill')[0].control.fill!.standIns!.map(({ holder }) => holder)

function expectDelivered(story: Story, names: string): void {
  for (const name of names) expect(story.member(name).log).toContain(MESSAGE)
  expect(story.faults).toEqual([])
}

describe('a flush that excludes a sender', () => {
  /** Each takes a millisecond: fill, NACK, repair, filled. */
  const FILL_MS = 4

  test.each([
    ['the proposer', 'ac', 0],
    ['another member', 'cd', 2],
  ])('gets its packets from %s without a wait', (_, holders, standIn) => {
    const story = fiveVoters()
    untilFill(story, holders)
    expect(standInOf(story)).toEqual([standIn])
    expect(story.until(() => sentOf(story, 'accept').length > 0)).toBeLessThanOrEqual(FILL_MS)
    expect(sentOf(story, 'nack').every(({ isMulticast }) => isMulticast)).toBe(true)
    story.untilOne('a', 'b', 'c', 'd')
    expectDelivered(story, 'abcd')
  })

  test('gets them from a follower', { tags: 'slow' }, () => {
    const story = new Story({ config: { profile: { features: FEATURES, votersMax: 3 } } })
    const members = [...'abcdef'].map(name => {
      const [member] = story.start(name)
      story.until(() => member.view.endsWith(name))
      return member
    })
    story.run(500)
    expect(members[0].voters).toBe(3)
    untilFill(story, 'f')
    expect(standInOf(story)).toEqual([5])
    expect(story.until(() => sentOf(story, 'accept').length > 0)).toBeLessThanOrEqual(FILL_MS)
    story.until(() => [...'abcdf'].every(name => story.member(name).view === 'a b c d f'))
    expectDelivered(story, 'abcdf')
  })

  test('gets them with the first request if the stand-in does not know its part, like one of an older release', {
    tags: 'slow',
  }, () => {
    const story = fiveVoters()
    story.losing(({ is, to }) => is === 'fill' && to === 'c')
    untilFill(story, 'c')
    story.until(() => sentOf(story, 'nack').length > 0)
    const ends = story.losing(({ is }) => is === 'nack')
    story.until(() => sentOf(story, 'data').some(({ from }) => from === 'c'), 20)
    ends()
    story.untilOne('a', 'b', 'c', 'd')
    expectDelivered(story, 'abcd')
  })

  test('gets them from another holder if the stand-in dies too', { tags: 'slow' }, () => {
    const story = fiveVoters()
    untilFill(story, 'cd')
    story.crash('c')
    story.until(() => sentOf(story, 'data').some(({ from }) => from === 'd'))
    expect(sentOf(story, 'prepare').every(({ control }) => !control.prepare!.accused!.includes(2))).toBe(true)
    story.untilOne('a', 'b', 'd')
    expectDelivered(story, 'abd')
  })

  test('does without them if their only holder dies too', { tags: 'slow' }, () => {
    const story = fiveVoters()
    untilFill(story, 'c')
    story.crash('c')
    story.untilOne('a', 'b', 'd')
    for (const name of 'abd') expect(story.member(name).log).not.toContain(MESSAGE)
    expect(story.faults).toEqual([])
  })
})
