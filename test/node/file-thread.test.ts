import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { openDirectory } from '../../src/node/files/file-disk.js'
import { openFileLog } from '../../src/node/files/file-log.js'
import { FileThread } from '../../src/node/files/file-thread.js'
import { OpenFile } from '../../src/node/files/open-file.js'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tutti-thread-'))
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(dir, { recursive: true })
})

test.each([true, false])(
  'long writes and reads that overlap keep their bytes (thread: %s)',
  { tags: 'slow' },
  async wantsThread => {
    const disk = await openDirectory(dir, wantsThread)
    expect(disk.isSerial).toBe(wantsThread)
    const roundTrip = async (name: string) => {
      const pieces = [7, 2_500_000, 0, 900_000].map(bytes => randomBytes(bytes))
      const file = await disk.open(name, 0)
      await file.write(pieces, 3)
      await file.close()
      return Buffer.concat(pieces).equals(await disk.read(name, 3, 4_000_000))
    }
    expect(await Promise.all(['a', 'b', 'c'].map(roundTrip))).toEqual([true, true, true])
    await expect(disk.read('absent', 0, 1)).rejects.toMatchObject({ code: 'ENOENT', syscall: 'open' })
    writeFileSync(join(dir, 'large'), '')
    truncateSync(join(dir, 'large'), 20 << 20)
    for (const name of ['a', 'large']) await disk.remove(name)
    await disk.release()
    expect(readdirSync(dir)).toEqual(['b', 'c'])
  },
)

test('an append and a request for a sync in the same turn take one trip', { tags: 'slow' }, async () => {
  const log = await openFileLog({ dir, group: 'shop', sync: 'never' })
  const call = vi.spyOn(FileThread.prototype, 'call')
  await new Promise((synced, failed) => {
    log.start({ written() {}, full() {}, synced, failed })
    log.append([{ type: 1, body: [Buffer.from('record')] }], false)
    log.append([], true)
  })
  const syncs = call.mock.calls.filter(args => args[0] === 'fdatasync' || Array.isArray(args.at(-1)))
  expect(syncs.map(([name]) => name)).toEqual(['write'])
  await log.close()
})

/** A file that takes every write and refuses every sync. */
async function unsyncable(): Promise<OpenFile> {
  const thread = (await FileThread.start())!
  onTestFinished(() => thread.end())
  return new OpenFile(thread, { checkLock: () => undefined }, '/dev', await thread.call('open', '/dev/null', 'w'))
}

test.runIf(process.platform === 'linux')('a sync that fails with its write is reported by sync alone', async () => {
  const file = await unsyncable()
  const check = { name: 'null', bytes: 6, headerAt: 0 }
  await file.write([Buffer.from('record')], 0, check)
  await expect(file.sync(check)).rejects.toMatchObject({ code: 'EINVAL', syscall: 'fdatasync' })
})

test('a sync that came with a write does not stand for a later write', async () => {
  const disk = await openDirectory(dir, true)
  const file = await disk.open('file', 0)
  await file.write([Buffer.from('a')], 0, { name: 'file', bytes: 1, headerAt: 0 })
  await file.write([Buffer.from('b')], 1)
  const call = vi.spyOn(FileThread.prototype, 'call')
  await file.sync({ name: 'file', bytes: 2, headerAt: 0 })
  expect(call).toHaveBeenCalledWith('fdatasync', expect.any(Number), expect.any(Array))
  await file.close()
  await disk.release()
  await expect(disk.list()).rejects.toThrow('the log is closed')
})

describe.each([
  ['with the write', true, true],
  ['after the write', true, false],
  ["in Node's pool", false, true],
])('a sync %s', { tags: 'slow' }, (_, wantsThread, isAnnounced) => {
  const CUT = 'truncated or replaced'

  test.each<[string, (path: string) => void, string | undefined]>([
    ['nothing', () => {}, undefined],
    ['a deletion', path => rmSync(path), 'deleted'],
    ['a move', path => renameSync(path, `${path}.1`), 'deleted'],
    ['a truncation', path => truncateSync(path), CUT],
    [
      'a replacement by a copy',
      path => {
        renameSync(path, `${path}.1`)
        writeFileSync(path, Buffer.alloc(100, 1))
      },
      CUT,
    ],
  ])('finds %s', async (_, job, loss) => {
    const disk = await openDirectory(dir, wantsThread)
    const file = await disk.open('file', 0)
    await file.write([Buffer.alloc(100, 1)], 0)
    job(join(dir, 'file'))
    const call = vi.spyOn(FileThread.prototype, 'call')
    const check = { name: 'file', bytes: 200, headerAt: 0 }
    await file.write([Buffer.alloc(100, 2)], 100, isAnnounced ? check : undefined)
    expect(await file.sync(check)).toBe(loss)
    const trips = call.mock.calls.filter(([name, path]) => name !== 'readdir' && path !== disk.path)
    expect(trips.length).toBe(wantsThread ? (isAnnounced ? 1 : 2) : 0)
    await file.close()
    await disk.release()
  })
})

test('a file that the log renames between a write and its sync is not lost', async () => {
  const disk = await openDirectory(dir, true)
  const file = await disk.open('former', 0)
  await disk.rename('former', 'file')
  await file.write([Buffer.from('a')], 0, { name: 'former', bytes: 1, headerAt: 0 })
  expect(await file.sync({ name: 'file', bytes: 1, headerAt: 0 })).toBeUndefined()
  await file.close()
  await disk.release()
})
