// @module-tag slow

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { runHere } from '../../cli/run-here.js'
import { freeRange } from '../../ports.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

async function deployment() {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-production-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  writeFileSync(join(cwd, 'secret'), (await runHere('key', '--secret')).stdout)
  const run = examples({ cwd, join: { port: freeRange() } })
  return (name: string) => run('production/server.mjs', name, '127.0.0.1')
}

test("two of the README's three servers continue from their logs after all are killed", async () => {
  const start = await deployment()
  const first = ['a', 'b', 'c'].map(start)
  for (const server of first) await server.shows('is up, start number 1')
  await Promise.all(first.map(server => server.kill()))

  const second = ['b', 'c'].map(start)
  for (const server of second) await server.shows('is up, start number 2')
  for (const server of second) expect(await server.kill('SIGTERM')).toBe('SIGTERM')
})

test.runIf(process.platform === 'linux')("the README's server exits with 1 when its disk fails", async () => {
  const [a, b, c] = ['a', 'b', 'c'].map(await deployment())
  for (const server of [a, b, c]) await server.shows('is up')
  execFileSync('prlimit', ['--pid', String(a.pid), '--fsize=100'])
  await c.kill('SIGTERM') // the next view is a write
  expect(await a.ended).toBe(1)
  expect(a.output).toContain('ERR_TUTTI_LOG')
})
