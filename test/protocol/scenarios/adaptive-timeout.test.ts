import { describe, expect, test } from 'vitest'
import { Story, viewsOf } from './story.js'

/** A group whose view has survived these outages of the whole network. */
function afterOutages(outagesMs: number[], betweenMs: number) {
  const story = new Story()
  const members = story.group('a', 'b', 'c')
  story.run(5_000)
  for (const outageMs of outagesMs) {
    const end = story.losing(() => true)
    story.run(outageMs)
    end()
    story.run(betweenMs)
  }
  expect(members.flatMap(viewsOf)).toEqual([])
  return { story, members }
}

describe.each([[[5_000]], [[30_000]], [[3_000, 3_000, 3_000]]])('after outages of %j ms', outagesMs => {
  test('a dead host is excluded promptly', { tags: 'slow' }, () => {
    const { story, members } = afterOutages(outagesMs, 700)
    story.losing(({ from, to }) => from === 'c' || to === 'c')
    story.run(1_500)
    expect(members[0].view).toBe('a b')
  })

  test('a broken link is resolved promptly', () => {
    const { story, members } = afterOutages(outagesMs, 700)
    story.cut('a', 'b')
    story.cut('b', 'a')
    story.run(3_000)
    expect(members[0].view).toBe('a c')
  })
})

test.each([
  ['frequent silences raise the timeout', Array(8).fill(900), 'a b c'],
  ['without them, the same silence is a failure', [], 'a b'],
])('%s', { tags: 'slow' }, (_, outagesMs, view) => {
  const { story, members } = afterOutages(outagesMs, 250)
  story.losing(({ from, to }) => from === 'c' || to === 'c')
  story.run(900)
  expect(members[0].view).toBe(view)
})
