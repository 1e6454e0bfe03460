import { expect, test } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { releaseOf, supports } from '../../src/services/compat/releases.js'
import { FEATURES, hasFeature, MACHINES, MAP_ENTRIES, SHARED_STATE } from '../../src/wire/features.js'
import { hasRelease, importModule, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7, V0_8, V0_9, V0_10 } from './release.js'

test('a set of features needs the release that added the last of them', () => {
  expect([SHARED_STATE, SHARED_STATE | MAP_ENTRIES, MAP_ENTRIES | MACHINES].map(releaseOf)).toEqual([
    '0.2',
    '0.3',
    '0.4',
  ])
})

test('a feature that no earlier release has needs this one', () => {
  expect(manifest.version.startsWith(`${releaseOf(2 ** 52)}.`)).toBe(true)
})

test('a later release has all features', () => {
  expect(['0.1.0', '0.10.0', '1.0.0'].map(version => supports(version, FEATURES))).toEqual([false, true, true])
})

test.runIf(hasRelease(V0_2)).each([
  ['0.2.0', V0_2],
  ['0.3.0', V0_3],
  ['0.4.0', V0_4],
  ['0.5.0', V0_5],
  ['0.6.0', V0_6],
  ['0.7.0', V0_7],
  ['0.8.0', V0_8],
  ['0.9.0', V0_9],
  ['0.10.0', V0_10],
] as const)('the table has exactly the features that %s announces', { tags: 'slow' }, async (version, commit) => {
  const release = await importModule<{ FEATURES: number }>('src/wire/features.js', commit)
  const bits = Array.from({ length: 53 }, (_, bit) => 2 ** bit)
  expect(bits.filter(bit => supports(version, bit))).toEqual(
    bits.filter(bit => hasFeature({ features: release.FEATURES }, bit)),
  )
})
