import { readdir, truncate, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { LogPort } from '../../src/base/ports.js'
import { RecordIndex } from '../../src/log/record-index.js'
import { type FileHost, fileHost } from './hosts.js'

let host: FileHost
let log: LogPort
beforeEach(async () => {
  host = await fileHost()
  log = await host.open()
})
afterEach(async () => {
  await log.close()
  await host.close()
})

async function* content(): AsyncGenerator<Uint8Array> {
  yield Buffer.from('content')
}
const keep = (key: number): Promise<string> => log.keep!(`a-${key}`, content())
const kept = async (): Promise<string[]> => (await readdir(host.dir)).filter(name => name.startsWith('removed')).sort()

test('the same content is kept once', { tags: 'slow' }, async () => {
  expect(await keep(1)).toBe(await keep(1))
  expect(await kept()).toEqual(['removed-1-a-1.backup'])
})

test('the newest eight files stay', { tags: 'slow' }, async () => {
  const files = []
  for (let key = 1; key <= 10; key++) files.push(basename(await keep(key)))
  expect(await kept()).toEqual(files.slice(2).sort())
})

test('older files go when all together exceed 256 MiB', { tags: 'slow' }, async () => {
  for (const key of [1, 2, 3]) await truncate(await keep(key), 100 << 20)
  await keep(4)
  expect(await kept()).toEqual(['removed-2-a-2.backup', 'removed-3-a-3.backup', 'removed-4-a-4.backup'])
})

test('the next start deletes a file that a crash has left incomplete', { tags: 'slow' }, async () => {
  await log.close()
  await writeFile(join(host.dir, 'removed.tmp'), 'half')
  log = await host.open()
  expect(await kept()).toEqual([])
})

test('the index of a log finds the messages that fit into a size', () => {
  const records = new RecordIndex()
  for (let number = 1; number <= 10; number++) records.add(number, number, 968)
  expect([10_000, 3_500, 999].map(bytes => records.indexWithin(bytes))).toEqual([0, 7, 10])
})
