// @module-tag slow

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { beforeAll, describe, expect, test } from 'vitest'
import { type Names, publicNames } from './public-names.js'
import { ROOT } from './release.js'

const FIXTURES = `${ROOT}test/compat/names`

describe('public names', () => {
  let current: Names

  beforeAll(async () => {
    current = await publicNames(ROOT)
    const release = process.env.RECORD_RELEASE
    if (release) writeFileSync(`${FIXTURES}/${release}.json`, JSON.stringify(current), { flag: 'wx' })
  })

  const missing = (released: Names): string[] =>
    Object.entries(released).flatMap(([place, names]) =>
      names.filter(name => !current[place]?.includes(name)).map(name => `${place}: ${name}`),
    )

  test.each(readdirSync(FIXTURES))('every public name in %s still exists', file => {
    expect(missing(JSON.parse(readFileSync(`${FIXTURES}/${file}`, 'utf8')))).toEqual([])
  })

  test('a dropped method and a dropped entry point are noticed', () => {
    const released = { 'tutti: Group': ['send', 'shout'], 'tutti/choir: import': ['sing'] }
    expect(missing(released)).toEqual(['tutti: Group: shout', 'tutti/choir: import: sing'])
  })
})
