// @module-tag slow

import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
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
  // The names come from the host's name, and the receivers join in any order.
  const results = sender.output.match(/(?<=^\S+ )(done|failed) .*/gm)!.sort()
  expectShown('docs/guides/streams.md', 'receivers', `kiosk-40ace2 ${results[0]}\nkiosk-9b07f1 ${results[1]}`)
  await receiver.shows('stored image.iso from')
  expect(readFileSync(join(dir, 'copy.iso')).equals(image)).toBe(true)
  expect(readdirSync(dir)).toEqual(['copy.iso', 'image.iso'])
})
