import { expect, test } from 'vitest'
import { filesIn, textOf } from './files.js'
import played from './schedules.json' with { type: 'json' }

test('each schedule of docs/internals/schedules.md has a test file that plays it', () => {
  expect(new Set(Object.keys(played))).toEqual(new Set(textOf('docs/internals/schedules.md').match(/(?<=^## )C\d+/gm)))
  expect(filesIn('test', /\.test\.ts$/)).toEqual(expect.arrayContaining(Object.values(played)))
})
