import { execFileSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { LogPort } from '../../src/base/ports.js'
import { openFileLog } from '../../src/node/files/file-log.js'
import { type SimHost, simHost } from './hosts.js'
import { entry, Progress, readAll, textsOf } from './log-suite.js'

const MEGABYTE = 1_048_576

async function started(host: SimHost, settings?: Parameters<SimHost['open']>[0]): Promise<[LogPort, Progress]> {
  const log = await host.until(host.open(settings))
  const progress = new Progress()
  log.start(progress)
  return [log, progress]
}

describe('a failing disk', () => {
  it.each(['write', 'sync'] as const)('a failed %s is final', async operation => {
    const host = simHost()
    const [log, progress] = await started(host)
    log.append([entry('a')], true)
    await host.until(progress.when(() => progress.syncedTo === 1))
    host.disk.failing = operation
    log.append([entry('b')], true)
    await host.until(progress.when(() => progress.failure !== undefined))
    expect(progress.failure).toMatchObject({
      code: 'ERR_TUTTI_LOG',
      message: expect.stringContaining('simulated/0000000000000001.seg'),
      cause: { code: 'EIO' },
    })
    host.disk.failing = undefined
    log.append([entry('c')], true)
    await expect(log.save(2, (async function* () {})())).rejects.toBe(progress.failure)
    await host.until(log.close())
    expect(progress.syncedTo).toBe(1)
    const [next] = await started(host)
    const texts = textsOf(await host.until(readAll(next)))
    expect(['a', 'ab']).toContain(texts.join(''))
  })
})

describe('a hung disk', () => {
  it('ends no call, not even one under way, until it resumes', async () => {
    const host = simHost()
    const [log, progress] = await started(host)
    log.append([entry('a')], true)
    host.disk.hang()
    await host.sim.run(60_000)
    expect(progress.writtenTo).toBe(0)
    host.disk.resume()
    await host.until(progress.when(() => progress.syncedTo === 1))
  })

  it('also holds up the next process', async () => {
    const host = simHost()
    await started(host)
    host.disk.hang()
    host.disk.crash()
    let isOpen = false
    const opening = host.open().then(() => (isOpen = true))
    await host.sim.run(60_000)
    expect(isOpen).toBe(false)
    host.disk.resume()
    await host.until(opening)
  })
})

describe('a full disk', { tags: 'slow' }, () => {
  it('has room for votes in the reserve, and continues when there is room again', async () => {
    const host = simHost()
    host.disk.bytesMax = 9 * MEGABYTE
    const [log, progress] = await started(host, { reserveBytes: 8 * MEGABYTE })
    await host.sim.run(100)
    log.append([entry(Buffer.alloc(MEGABYTE, 1))], false)
    await host.until(progress.when(() => progress.writtenTo === 1))
    expect(progress.fullness).toEqual([true])
    log.append([entry('vote')], true)
    await host.until(progress.when(() => progress.syncedTo === 2))
    await host.sim.run(5000)
    expect(progress.fullness).toEqual([true])
    host.disk.bytesMax = 20 * MEGABYTE
    await host.until(progress.when(() => progress.fullness.length === 2))
    expect(progress.fullness).toEqual([true, false])
    expect(await host.until(readAll(log))).toHaveLength(2)
  })

  it('fails if there is no room for half a minute', async () => {
    const host = simHost()
    host.disk.bytesMax = MEGABYTE
    const [log, progress] = await started(host)
    log.append([entry(Buffer.alloc(2 * MEGABYTE))], false)
    await host.sim.run(25_000)
    expect(progress.failure).toBeUndefined()
    await host.until(progress.when(() => progress.failure !== undefined))
    expect(progress.failure).toMatchObject({ code: 'ERR_TUTTI_LOG', cause: { code: 'ENOSPC' } })
  })

  const isRoot = process.getuid?.() === 0
  it.runIf(isRoot)('is handled on a real file system (root)', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'tutti-full-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=20m', 'tmpfs', dir])
    try {
      const log = await openFileLog({ dir: join(dir, 'log'), group: 'orders' })
      const progress = new Progress()
      log.start(progress)
      log.append([entry('first')], true)
      await progress.when(() => progress.syncedTo === 1)
      await writeFile(join(dir, 'other'), Buffer.alloc(11 * MEGABYTE))
      const texts = ['first', ...Array.from({ length: 40 }, (_, i) => String(i).repeat(50_000))]
      for (const text of texts.slice(1)) log.append([entry(text)], false)
      await progress.when(() => progress.writtenTo === texts.length)
      expect(progress.fullness).toEqual([true])
      await rm(join(dir, 'other'))
      await progress.when(() => progress.fullness.length === 2)
      expect(progress.fullness).toEqual([true, false])
      expect(textsOf(await readAll(log))).toEqual(texts)
      await log.close()
    } finally {
      execFileSync('umount', [dir])
      await rm(dir, { recursive: true })
    }
  })
})
