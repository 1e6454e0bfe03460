import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const textOf = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8')
const joinIn = (path: string): string => /await join\([\s\S]*?^\}\)/m.exec(textOf(path))![0].replace(/\s*\/\/.*/g, '')

test('the production program has exactly the options of the example', () => {
  expect(joinIn('programs/server.mjs')).toBe(joinIn('../../../examples/production/server.mjs'))
})

test('the LAN program has no options but those that open it and let its map span hosts', () => {
  expect(textOf('programs/lan.mjs')).toContain("await join('hall', { secret: false, quorumMin: 1 })\n")
})

test('the ledger has exactly the options of the Byzantine guide, and is open', () => {
  expect(joinIn('programs/ledger.mjs').replace('  secret: false,\n', '')).toBe(
    joinIn('../../../examples/byzantine/ledger.mjs'),
  )
})
