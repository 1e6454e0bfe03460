import { createHook } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { CHECKPOINT_PART, decodeBackup, encodeBackup } from '../../src/log/backup/format.js'
import { writeBackupFile } from '../../src/node/files/backup-files.js'
import { splitPart } from '../../src/services/chunks.js'
import { temporaryDirectory } from '../compat/loopback.js'

const PARTS = Array.from({ length: 24 }, () => randomBytes(49_152))

const encoded = (): Promise<Buffer> =>
  buffer(encodeBackup(Readable.from(PARTS.map(part => ({ type: CHECKPOINT_PART, body: [part] })))))

const bodiesIn = (chunks: Iterable<Uint8Array>): Promise<Uint8Array[]> =>
  Array.fromAsync(decodeBackup(Readable.from(chunks), 'file'), ({ body }) => body)

test('a backup that arrives in a thousand parts is written with a few calls', async () => {
  const [bytes, file] = [await encoded(), `${temporaryDirectory()}/file`]
  const resources: string[] = []
  const hook = createHook({ init: (_, type) => void resources.push(type) }).enable()
  await writeBackupFile(file, Readable.from(splitPart(bytes, 1_100)), async () => ({})).finally(() => hook.disable())
  expect(readFileSync(file).equals(bytes)).toBe(true)
  const calls = resources.filter(type => type === 'FSREQPROMISE').length
  expect(calls).toBeGreaterThan(0)
  expect(calls).toBeLessThan(30)
})

test('reading a backup copies no block that lies within one chunk', async () => {
  const bytes = await encoded()
  expect((await bodiesIn([bytes])).map(body => body.buffer === bytes.buffer)).toEqual(PARTS.map(() => true))
})

test.each([23, 25, 294_966, 400_000])('a backup is read whole from chunks of %i bytes', async chunkBytes => {
  const bodies = await bodiesIn(splitPart(await encoded(), chunkBytes))
  expect(Buffer.concat(bodies).equals(Buffer.concat(PARTS))).toBe(true)
})
