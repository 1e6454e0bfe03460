import { expect, test } from 'vitest'
import { commonFeatures, FEATURES, hasFeature } from '../../src/wire/features.js'
import { tutti } from '../../src/wire/generated/control.js'
import { decodeProfile, encodeProfile } from '../../src/wire/profile.js'

const LOW = 1
const [FIRST, LAST] = [2 ** 32, 2 ** 52]

test('this release announces every bit that 0.11 tests', () => {
  expect(hasFeature({ features: FEATURES }, 0xffff_7fff_fffd)).toBe(true)
  expect(commonFeatures(FEATURES, 2 + 2 ** 31)).toBe(0)
})

test('sets keep the bits beyond the first word', () => {
  const all = LOW + 2 ** 31 + FIRST + LAST
  expect(commonFeatures(all, LAST + 2 ** 33 + LOW)).toBe(LAST + LOW)
  expect([FIRST, LAST, 2 ** 33, FIRST + 2].map(bit => hasFeature({ features: all }, bit))).toEqual([
    true,
    true,
    false,
    false,
  ])
})

test('the second word has its own field, and bits that no number holds are dropped', () => {
  const sent = tutti.Profile.decode(tutti.Profile.encode(encodeProfile({ features: LOW + LAST })).finish())
  expect([sent.features, decodeProfile(sent).features]).toEqual([LOW, LOW + LAST])
  expect(decodeProfile({ features: 1, moreFeatures: 2 ** 31 + 1 }).features).toBe(1 + FIRST)
})
