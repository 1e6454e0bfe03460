import { expect, test } from 'vitest'
import * as features from '../../src/wire/features.js'
import { tutti } from '../../src/wire/generated/control.js'
import { decodeProfile, encodeProfile } from '../../src/wire/profile.js'

const { commonFeatures, FEATURES, hasFeature, SHARED_STATE, unionOf } = features
const [FIRST, LAST] = [2 ** 32, 2 ** 52]

test('each feature has a bit of its own, and this release has them all', () => {
  const flags = Object.entries(features).flatMap(([name, value]) =>
    typeof value === 'number' && name !== 'FEATURES' ? value : [],
  )
  expect(flags.filter(flag => !Number.isInteger(Math.log2(flag)) || flag > LAST)).toEqual([])
  expect(new Set(flags).size).toBe(flags.length)
  expect(FEATURES).toBe(flags.reduce((sum, flag) => sum + flag))
})

test('sets keep the bits beyond the first word', () => {
  const all = unionOf(SHARED_STATE, 2 ** 31, FIRST, LAST, FIRST)
  expect(all).toBe(SHARED_STATE + 2 ** 31 + FIRST + LAST)
  expect(commonFeatures(all, LAST + 2 ** 33 + SHARED_STATE)).toBe(LAST + SHARED_STATE)
  expect([FIRST, LAST, 2 ** 33, FIRST + 2].map(bit => hasFeature({ features: all }, bit))).toEqual([
    true,
    true,
    false,
    false,
  ])
})

test('the second word has its own field, and bits that no number holds are dropped', () => {
  const sent = tutti.Profile.decode(tutti.Profile.encode(encodeProfile({ features: SHARED_STATE + LAST })).finish())
  expect([sent.features, decodeProfile(sent).features]).toEqual([SHARED_STATE, SHARED_STATE + LAST])
  expect(decodeProfile({ features: 1, moreFeatures: 2 ** 31 + 1 }).features).toBe(1 + FIRST)
})
