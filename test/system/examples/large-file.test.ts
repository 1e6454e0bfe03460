// @module-tag slow

import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('one receiver stores the image, and the sender learns why the other cannot', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-large-file-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const image = randomBytes(10_000_000)
  writeFileSync(join(dir, 'image.iso'), image)
  const run = examples({ cwd: dir, join: { failureTimeoutMs: 30_000 } })
  const receiver = run('large-file/receive.mjs', 'copy.iso')
  run('large-file/receive.mjs', 'missing/copy.iso')
  const sender = run('large-file/send.mjs', 'image.iso', '2')
  expect(await sender.ended).toBe(1)
  expect(sender.output).toMatch(/ done \n/)
  expect(sender.output).toMatch(/ failed ENOENT/)
  await receiver.shows('stored image.iso from')
  expect(readFileSync(join(dir, 'copy.iso')).equals(image)).toBe(true)
  expect(readdirSync(dir)).toEqual(['copy.iso', 'image.iso'])
})
