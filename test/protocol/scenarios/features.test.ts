import { expect, test } from 'vitest'
import { FEATURES } from '../../../src/wire/features.js'
import { Story } from './story.js'

test('a feature begins one view after the last member without it, which may pass that decision on', () => {
  const later = FEATURES + 2 ** 52
  const story = new Story({ config: { profile: { features: later } } })
  const [a] = story.group('a', 'b')
  const [old] = story.startWith({ profile: { features: FEATURES } }, 'old')
  story.untilOne('a', 'b', 'old')
  old.leave(story.nowMs)
  story.until(() => a.view === 'a b')
  const { id, features } = a.engine.view
  expect(features).toBe(FEATURES)
  story.run(3_000)
  expect(a.engine.view).toMatchObject({ id: id + 1, features: later })
})

test('a feature of a later release stays off, and causes no view changes', () => {
  const story = new Story()
  const [a] = story.startWith({ profile: { features: 2 ** 53 - 1 } }, 'a')
  story.untilOne('a')
  story.start('b')
  story.run(3_000)
  expect(a.engine.view).toMatchObject({ id: 2, features: FEATURES })
})
