// @module-tag slow

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

test('a cluster worker locks a log with a long path until it ends, even if it is disconnected', () => {
  const root = mkdtempSync(join(tmpdir(), 'tutti-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const args = [join(import.meta.dirname, 'cluster-log.mjs'), join(root, 'x'.repeat(120))]
  expect(execFileSync(process.execPath, args, { encoding: 'utf8', timeout: 60_000 })).toBe(
    'ERR_TUTTI_LOG_LOCKED\nopened\n',
  )
})
