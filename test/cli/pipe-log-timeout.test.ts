// @module-tag slow

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { ownGroup, runTutti } from './pipe-process.js'

test('a pipe passes --log-timeout-ms to join, and only with --log', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-pipe-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const run = (...flags: string[]) => runTutti(['pipe', ...ownGroup(), '--log-timeout-ms', ...flags])
  const refusal = (problem: string) => ({ code: 2, stderr: expect.stringContaining(problem) })
  expect(await run('2000')).toMatchObject(refusal('--log-timeout-ms needs --log'))
  expect(await run('10', '--log', dir)).toMatchObject(refusal('log.timeoutMs must be'))
  expect(await run('Infinity', '--log', dir)).toMatchObject({ code: 0 })
})
