// @module-tag soak

import { expect, test } from 'vitest'
import { FORMS } from '../../bench/embedding/forms.mjs'
import { measure, SETTINGS } from '../../bench/embedding/measure.mjs'

test('the benchmark of embedding measures both forms of tutti in every situation', async () => {
  const rounds = measure([FORMS.embedded, FORMS.apart], { ...SETTINGS, seconds: 0.1, warmUpSeconds: 0.1, stallMs: 100 })
  const { value: rows } = await rounds.next()
  await rounds.return()
  expect(rows.map(([, , { p50Ms }]) => p50Ms > 0)).toEqual(Array(12).fill(true))
})
