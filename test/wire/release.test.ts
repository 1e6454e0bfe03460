import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { FEATURES } from '../../src/wire/features.js'
import { decodeProfile, encodeProfile } from '../../src/wire/profile.js'
import { isOutdated, RELEASE, releaseMismatchOf } from '../../src/wire/release.js'

test("the number of the release is the minor part of the package's version", () => {
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
  expect(version).toMatch(new RegExp(`^0\\.${RELEASE}\\.`))
})

test.each([
  ['two releases before', { release: RELEASE - 2, features: FEATURES }, 'too old'],
  ['the previous release', { release: RELEASE - 1, features: FEATURES }, null],
  ['0.10, which sends no number', { features: 0x7f_7fff_fffd }, 'too old'],
  ['a member that lacks a required feature', { release: RELEASE, features: FEATURES - 2 ** 47 }, 'too old'],
  ['0.1, which sends no features', { features: 0 }, 'too old'],
  ['this release', { release: RELEASE, features: FEATURES }, null],
  ['the next release', { release: RELEASE + 1, features: FEATURES + 2 ** 52 }, null],
  ['two releases after', { release: RELEASE + 2, features: FEATURES }, 'too new'],
])('the profile of %s', (_, profile, mismatch) => {
  expect(releaseMismatchOf(decodeProfile(encodeProfile(profile)))).toBe(mismatch)
})

test('an invitation is outdated if it comes from before the previous release', () => {
  expect([RELEASE - 2, RELEASE - 1, RELEASE].map(release => isOutdated({ release }))).toEqual([true, false, false])
})
