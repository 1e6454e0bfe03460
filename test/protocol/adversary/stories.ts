import type { Member } from '../engine/harness.js'
import type { Story } from '../scenarios/story.js'
import type { Scenario } from './explore.js'

/** Changes of a view while other members send. */

export const everybodySends = (story: Story, ...members: Member[]) => {
  for (const member of members) {
    member.post(2)
    story.in(3, () => member.post())
    story.in(30, () => member.post())
  }
}

export const stories: Record<string, Scenario> = {
  'one joins': {
    group: ['a', 'b'],
    begin(story, a, b) {
      everybodySends(story, a, b)
      story.start('c')[0].post(2)
    },
    stay: ['a', 'b', 'c'],
  },
  'one leaves': {
    group: ['a', 'b', 'c'],
    begin(story, a, b, c) {
      everybodySends(story, a, b)
      c.post(3)
      c.leave(story.nowMs)
    },
    stay: ['a', 'b'],
  },
  'the coordinator leaves': {
    group: ['a', 'b'],
    begin(story, a, b) {
      everybodySends(story, b)
      a.post(3)
      a.leave(story.nowMs)
    },
    stay: ['b'],
  },
  'the coordinator leaves, and then the next': {
    group: ['a', 'b', 'c'],
    begin(story, a, b, c) {
      c.post(2)
      a.leave(story.nowMs)
      story.in(3, () => b.leave(story.nowMs))
    },
    stay: ['c'],
  },
  'the coordinator leaves, another joins, a third leaves': {
    group: ['a', 'b', 'c'],
    begin(story, a, b, c) {
      b.post(2)
      a.leave(story.nowMs)
      story.start('d')[0].post()
      c.leave(story.nowMs)
    },
    stay: ['b', 'd'],
  },
  'all leave': {
    group: ['a', 'b', 'c'],
    begin(story, ...members) {
      for (const member of members) {
        member.post()
        member.leave(story.nowMs)
      }
    },
    stay: [],
  },
  'one joins and leaves at once': {
    group: ['a', 'b'],
    begin(story, a) {
      const [c] = story.start('c')
      story.in(8, () => {
        a.post()
        c.leave(story.nowMs)
      })
    },
    stay: ['a', 'b'],
    // A leaver whose answer to the invitation was lost cannot know whether the next view includes it.
    retriesMs: 2_000,
  },
}
