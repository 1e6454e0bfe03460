import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { runHere } from '../../cli/run-here.js'
import { freeRange } from '../../ports.js'
import { FULL } from '../../tier.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test.runIf(FULL)("two of the README's three servers continue from their logs after all are killed", async () => {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-production-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  writeFileSync(join(cwd, 'secret'), (await runHere('key', '--secret')).stdout)
  const run = examples({ cwd, join: { port: freeRange() } })
  const start = (name: string) => run('production/server.mjs', name, '127.0.0.1')

  const first = ['a', 'b', 'c'].map(start)
  for (const server of first) await server.shows('is up, start number 1')
  await Promise.all(first.map(server => server.kill()))

  const second = ['b', 'c'].map(start)
  for (const server of second) await server.shows('is up, start number 2')
  for (const server of second) expect(await server.kill('SIGTERM')).toBe('SIGTERM')
})
