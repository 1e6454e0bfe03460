// @module-tag slow

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import { examples, killExamples } from './example.js'

test('the ledger refuses an overdraft, and a late bank catches up', async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-ledger-'))
  onTestFinished(() => {
    killExamples()
    rmSync(cwd, { recursive: true, force: true, maxRetries: 5 })
  })
  writeKeyPairs(join(cwd, 'keys'), ['north', 'east', 'south', 'west'])
  const run = examples({ cwd })
  const [north, east] = ['north', 'east', 'south'].map(name => run('byzantine/ledger.mjs', name))
  north.type('east 500')
  north.type('west 30')
  await east.shows('north 70, east 100, south 100, west 130')
  const west = run('byzantine/ledger.mjs', 'west')
  await west.shows('west 130')
  await east.kill()
  west.type('south 130')
  await north.shows('north 70, east 100, south 230, west 0')
  expect(await west.end()).toBe(0)
})
