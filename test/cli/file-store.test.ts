import { createHash } from 'node:crypto'
import {
  fstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { DiskWatchdog } from '../../src/cli/files/disk-watchdog.js'
import { type FileMeta, fileMetaOf } from '../../src/cli/files/file-meta.js'
import { FileStore, localNameOf } from '../../src/cli/files/file-store.js'
import { progressLine, TransferProgress, UNREAD_BYTES_MAX } from '../../src/cli/files/progress.js'

describe('a name from the network', () => {
  test.each(['', '.', '..', '../x', '/etc/passwd', 'a/b', 'a/'])('%j is refused', name => {
    for (const platform of ['linux', 'win32'] as const) expect(() => localNameOf(name, platform)).toThrow('a path')
  })

  test.each([
    ['Über uns (2).pdf', 'Über uns (2).pdf', 'Über uns (2).pdf'],
    ['..\\..\\boot.ini', '..\\..\\boot.ini', '.._.._boot.ini'],
    ['C:notes.txt:stream', 'C:notes.txt:stream', 'C_notes.txt_stream'],
    ['what? *"new".txt', 'what? *"new".txt', 'what_ __new_.txt'],
    ['nul.tar.gz', 'nul.tar.gz', '_nul.tar.gz'],
    ['COM1', 'COM1', '_COM1'],
    ['console.log', 'console.log', 'console.log'],
    ['.. ', '.. ', '.._'],
    ['end.', 'end.', 'end_'],
    ['Icon\r', 'Icon_', 'Icon_'],
    ['a\0b\x1b[2J', 'a_b_[2J', 'a_b_[2J'],
    ['photo\u202egpj.exe', 'photo_gpj.exe', 'photo_gpj.exe'],
    [`${'長'.repeat(200)}.tar.gz`, `${'長'.repeat(82)}.tar.gz`, `${'長'.repeat(82)}.tar.gz`],
  ])('%j is stored as %j, and on Windows as %j', (name, onLinux, onWindows) => {
    expect([localNameOf(name, 'linux'), localNameOf(name, 'win32')]).toEqual([onLinux, onWindows])
  })
})

test.each([{}, { name: 7 }, { name: 'a', size: -1 }, { name: 'a', sha256: 'abc' }, { name: 'a', mode: '644' }])(
  'the meta %j describes no file',
  meta => expect(() => fileMetaOf(meta)).toThrow('meta.'),
)

describe('a store', () => {
  let dir: string
  let disk: DiskWatchdog
  let answers: boolean[]
  beforeEach(() => {
    disk = new DiskWatchdog()
    answers = []
    dir = mkdtempSync(join(tmpdir(), 'tutti-store-'))
    return () => rmSync(dir, { recursive: true })
  })

  const metaOf = (text: string): FileMeta => ({
    name: 'a.txt',
    size: text.length,
    sha256: createHash('sha256').update(text).digest('hex'),
  })
  const store = async (text: string | Readable, meta: FileMeta, overwrites = false) => {
    const source = typeof text === 'string' ? Readable.from([Buffer.from(text)]) : text
    const answer = (isNeeded: boolean) => answers.push(isNeeded)
    return (await FileStore.open(dir, overwrites, disk)).store({
      source,
      meta,
      timeoutMs: 60_000,
      answer,
      onProgress() {},
    })
  }
  const contents = () => Object.fromEntries(readdirSync(dir).map(name => [name, readFileSync(join(dir, name), 'utf8')]))

  test('names a file only when it is whole', async () => {
    const source = new PassThrough()
    source.write('ol')
    const storing = store(source, metaOf('old'))
    await expect.poll(() => readdirSync(dir)).toEqual([expect.stringMatching(/^\.tutti-.*\.part$/)])
    source.end('d')
    expect(await storing).toMatchObject({ path: join(dir, 'a.txt'), size: 3, isNew: true })
    expect(contents()).toEqual({ 'a.txt': 'old' })
  })

  test.each([0, 524_288, 1_200_000])('writes %i bytes', async length => {
    const text = 'abcdefg'.repeat(200_000).slice(0, length)
    await store(text, metaOf(text))
    expect(contents()['a.txt'] === text).toBe(true)
  })

  test.each([
    ['odd', 'SHA-256 differs'],
    ['ol', 'SHA-256 differs'],
    ['older', 'more than the announced 3 bytes'],
  ])('keeps nothing of %j in place of the announced file', async (text, problem) => {
    await expect(store(text, metaOf('old'))).rejects.toThrow(problem)
    expect(contents()).toEqual({})
  })

  test('confirms an identical file, and replaces another one only if asked', async () => {
    await store('old', { name: 'a.txt' })
    expect(await store('old', metaOf('old'))).toMatchObject({ isNew: false })
    for (const meta of [metaOf('new'), metaOf('newer'), { name: 'a.txt' }])
      await expect(store('new', meta)).rejects.toThrow('--overwrite')
    await expect(store('odd', metaOf('new'), true)).rejects.toThrow('SHA-256')
    expect(contents()).toEqual({ 'a.txt': 'old' })
    await store('new', metaOf('new'), true)
    expect(contents()).toEqual({ 'a.txt': 'new' })
  })

  test.each([false, true])('needs no bytes of a file that it has (overwrite: %s)', async overwrites => {
    await store('old', metaOf('old'))
    const { path, isNew } = await store('', { ...metaOf('old'), mode: 0o700 }, overwrites)
    expect([isNew, answers, contents()]).toEqual([false, [true, false], { 'a.txt': 'old' }])
    expect((statSync(path).mode & 0o777) === 0o700).toBe(overwrites)
  })

  /** Returns the methods of all open files, to be replaced. The watchdog's time passes only when the test says so. */
  async function fakeDisk(): Promise<FileHandle> {
    const file = await open(dir)
    await file.close()
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
    onTestFinished(() => void vi.useRealTimers().restoreAllMocks())
    return Object.getPrototypeOf(file)
  }

  test('fails files while its disk hangs, and cleans up when the disk returns', async () => {
    const [hangs, returns] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    vi.spyOn(await fakeDisk(), 'sync').mockImplementationOnce(() => {
      hangs.resolve()
      return returns.promise
    })
    const storing = store('old', metaOf('old'))
    await hangs.promise
    vi.advanceTimersByTime(60_000)
    await expect(storing).rejects.toThrow('its disk has not answered for 60 s')
    await expect(store('new', metaOf('new'))).rejects.toThrow('its disk has not answered')
    returns.resolve()
    await expect.poll(() => readdirSync(dir)).toEqual([])
    expect(await store('new', metaOf('new'))).toMatchObject({ isNew: true })
  })

  test.each([
    ['its own step', 0],
    ['the next step too, every other time', 262_144],
  ])('waits for a slow disk behind a large cache, where a sync flushes %s', async (_, aheadBytes) => {
    const methods = await fakeDisk()
    const text = 'x'.repeat(2_000_000)
    let syncs = 0
    let syncedBytes = 0
    for (const method of ['sync', 'datasync'] as const)
      vi.spyOn(methods, method).mockImplementation(async function (this: FileHandle) {
        const end = Math.min(text.length, fstatSync(this.fd).size + (++syncs % 2) * aheadBytes)
        const bytes = Math.max(0, end - syncedBytes)
        syncedBytes += bytes
        // The watchdog begins to count once the call has returned.
        await Promise.resolve()
        // 10 kB/s
        vi.advanceTimersByTime(bytes / 10)
      })
    expect(await store(text, metaOf(text))).toMatchObject({ isNew: true })
    expect(syncedBytes).toBe(text.length)
  })

  test('does not replace a file that appears during the transfer', async () => {
    const source = new PassThrough()
    const storing = store(source, metaOf('new'))
    await expect.poll(() => readdirSync(dir)).toHaveLength(1)
    writeFileSync(join(dir, 'a.txt'), 'mine')
    source.end('new')
    await expect(storing).rejects.toThrow('--overwrite')
    expect(contents()).toEqual({ 'a.txt': 'mine' })
  })

  test('confirms the file of a second sender that has arrived during the transfer', async () => {
    const source = new PassThrough()
    const storing = store(source, metaOf('new'))
    await expect.poll(() => readdirSync(dir)).toHaveLength(1)
    await store('new', metaOf('new'))
    source.end('new')
    expect(await storing).toMatchObject({ isNew: false })
    expect(contents()).toEqual({ 'a.txt': 'new' })
  })

  test('neither follows a link nor replaces a directory', async () => {
    writeFileSync(join(dir, 'target'), 'mine')
    symlinkSync('target', join(dir, 'a.txt'))
    await expect(store('new', metaOf('new'))).rejects.toThrow('--overwrite')
    await store('new', metaOf('new'), true)
    expect(contents()).toEqual({ 'a.txt': 'new', target: 'mine' })
    mkdirSync(join(dir, 'folder'))
    await expect(store('new', { name: 'folder' }, true)).rejects.toThrow('a directory')
  })

  test('keeps a private program private and executable, but never setuid', async () => {
    const { path } = await store('#!/bin/sh', { name: 'run', mode: 0o4500 })
    expect(statSync(path).mode & 0o7777).toBe(0o700)
  })
})

test('output that nobody reads is bounded, with one notice', () => {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()]
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(process, 'stdout', 'get').mockReturnValue(stdout as never)
  vi.spyOn(process, 'stderr', 'get').mockReturnValue(stderr as never)
  stdout.write(Buffer.alloc(UNREAD_BYTES_MAX - 1))
  const progress = new TransferProgress()
  for (const line of 'abc') progress.result(line)
  expect(stdout.writableLength).toBe(UNREAD_BYTES_MAX + 1)
  expect(String(stderr.read())).toBe('tutti: lines are left out, because the output is not being read\n')
})

test('a line of progress has the share, the rate and the remaining time', () => {
  const line = (size: number | undefined, bytes: number) =>
    progressLine({ label: 'a\x1b.iso', size, bytes: () => bytes }, 9_000)
  expect(line(200e6, 90e6)).toBe('a.iso  [####      ] 45% of 200 MB  10 MB/s  11 s left')
  expect(line(200e6, 0)).toBe('a.iso  [          ] 0% of 200 MB  0 B/s')
  expect(line(undefined, 90e6)).toBe('a.iso  90 MB  10 MB/s')
})
