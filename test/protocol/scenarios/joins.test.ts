import { expect, test } from 'vitest'
import { Story, viewsOf } from './story.js'

test('ten processes that join one after the other enter in one view (C25)', { tags: 'slow' }, () => {
  const story = new Story()
  const [a] = story.group('a', 'b', 'c')
  const joiners = [...'defghijklm']
  for (const name of joiners) {
    story.start(name)
    story.run(1)
  }
  story.untilOne('a', 'b', 'c', ...joiners)
  expect(viewsOf(a)[0].split(' ')).toHaveLength(3 + joiners.length)
  expect(story.faults).toEqual([])
})

test('the coordinator alone answers a member that still uses a closed view, and not each of its packets (C25)', {
  tags: 'slow',
}, () => {
  const story = new Story()
  const [, , , , e] = story.group('a', 'b', 'c', 'd', 'e')
  story.losing(({ is, to }) => to === 'e' && ['prepare', 'accept', 'decide'].includes(is))
  const mute = story.losing(({ from }) => from === 'e')
  story.untilOne('a', 'b', 'c', 'd')
  mute()
  story.sent.length = 0
  const ms = 200
  for (let i = 0; i < ms; i++) {
    e.send(`e#${i}:`)
    story.run(1)
  }
  const answers = story.sent.filter(({ is, to, isMulticast }) => is === 'decide' && to === 'e' && !isMulticast)
  expect(answers.length).toBeGreaterThan(0)
  expect(answers.length).toBeLessThanOrEqual(ms / 40)
  for (const { from } of answers) expect(from).toBe('a')
})

test.each(['a', 'b'])('two founders meet although %s receives no multicast', deaf => {
  const story = new Story()
  const connect = story.split('a')
  const [a] = story.start('a', 'b')
  story.run(1_000)
  story.losing(({ to, isMulticast }) => isMulticast && to === deaf)
  connect()
  expect(story.comesTrue(() => a.view.includes('b') || story.member('b').view.includes('a'), 10_000)).toBe(true)
})
