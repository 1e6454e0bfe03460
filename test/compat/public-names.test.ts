// @module-tag slow

import { readFileSync, writeFileSync } from 'node:fs'
import { beforeAll, describe, expect, test } from 'vitest'
import { type Names, publicNames } from './public-names.js'
import { PREVIOUS_RELEASE, ROOT } from './release.js'
import { REMOVED_NAMES } from './removed-names.js'

const FIXTURES = `${ROOT}test/compat/names`

const REMOVED = REMOVED_NAMES.flatMap(({ names }) => linesOf(names))

function linesOf(names: Names): string[] {
  return Object.entries(names).flatMap(([place, own]) => own.map(name => `${place}: ${name}`))
}

/** The removal of an export covers each way to import it, and the members of its type. */
const covers = (removed: string, line: string): boolean =>
  `${line.replace(/: (import|require|declarations):/, ':')}:`.startsWith(`${removed}:`)

describe('public names', () => {
  let current: Names

  beforeAll(async () => {
    current = await publicNames(ROOT)
    const release = process.env.RECORD_RELEASE
    if (release) writeFileSync(`${FIXTURES}/${release}.json`, JSON.stringify(current), { flag: 'wx' })
  })

  const missing = (released: Names): string[] => {
    const present = new Set(linesOf(current))
    return linesOf(released).filter(line => !present.has(line))
  }
  const previous = (): Names => JSON.parse(readFileSync(`${FIXTURES}/${PREVIOUS_RELEASE}.json`, 'utf8'))

  test('every name of the previous release still exists, or was removed on purpose', () => {
    expect(missing(previous()).filter(line => !REMOVED.some(removed => covers(removed, line)))).toEqual([])
  })

  test('every name that is listed as removed was in that release, and is gone', () => {
    const [before, now] = [previous(), current].map(linesOf)
    const isIn = (lines: string[], removed: string): boolean => lines.some(line => covers(removed, line))
    expect(REMOVED.filter(removed => !isIn(before, removed) || isIn(now, removed))).toEqual([])
  })

  test('a dropped method and a dropped entry point are noticed', () => {
    const released = { 'tutti: Group': ['send', 'shout'], 'tutti/choir: import': ['sing'] }
    expect(missing(released)).toEqual(['tutti: Group: shout', 'tutti/choir: import: sing'])
  })
})
