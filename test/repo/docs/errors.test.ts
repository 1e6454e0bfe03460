import { describe, expect, test } from 'vitest'
import { ERROR_CODES } from '../../../src/base/errors.js'
import { BLOCK_REASONS } from '../../../src/protocol/contract/events.js'
import { filesIn, textOf } from './files.js'

const page = textOf('docs/reference/errors.md') + textOf('docs/reference/events.md')
const sources = filesIn('src', /\.ts$/).map(textOf).join('\n')
const firstColumn = [...page.matchAll(/^\| `([^`]+)` \|/gm)].map(([, entry]) => entry).sort()
const found = (pattern: RegExp, text: string): string[] => [...text.matchAll(pattern)].map(([, match]) => match).sort()

describe('the reference of errors and events', () => {
  test('has one entry for each error code', () => {
    expect(firstColumn.filter(entry => entry.startsWith('ERR_'))).toEqual(ERROR_CODES.toSorted())
  })

  test('has one entry for each reason of `blocked`', () => {
    expect(firstColumn).toEqual(expect.arrayContaining([...BLOCK_REASONS]))
  })

  test('has one entry for each warning', () => {
    expect(firstColumn.filter(entry => entry.startsWith('TUTTI_'))).toEqual([
      ...new Set(found(/'(TUTTI_\w+)'/g, sources)),
    ])
  })

  test('has one entry for each diagnostics channel', () => {
    const channels = found(/(?<!\.)\bchannel\('([^']+)'\)/g, sources)
    expect(firstColumn.filter(entry => entry.startsWith('tutti:'))).toEqual(channels)
  })
})
