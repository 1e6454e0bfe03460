import { describe, expect, test } from 'vitest'
import { logFilesOf, replaceFile } from '../../campaigns/damage.js'
import type { LogPort } from '../../src/base/ports.js'
import { decodeFileHeader, GUARD, hasFormerName } from '../../src/log/segment.js'
import { type SimHost, simHost } from './hosts.js'
import { chunksOf, entry, Progress, readAll, textsOf } from './log-suite.js'

const RECORDS = 6
/** Each record fills a segment. */
const textOf = (number: number): string => String(number).padStart(3_000, '0')
const numbersUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1)

const numbersIn = async (host: SimHost, log: LogPort) => textsOf(await host.until(readAll(log))).map(Number)
const extensionsOf = ({ disk }: Pick<SimHost, 'disk'>) =>
  [...new Set(logFilesOf(disk).map(name => name.split('.')[1]))].sort()
const guardOf = ({ disk }: SimHost) => disk.files.get(GUARD)?.read(0, Infinity)

async function started(host: SimHost) {
  const log = await host.until(host.open())
  const losses: Error[] = []
  const progress = Object.assign(new Progress(), { lost: (error: Error) => void losses.push(error) })
  log.start(progress)
  const append = () => log.append([entry(textOf(log.last + 1))], true)
  return { host, log, progress, losses, append }
}

/** A running log with several segments that have their former names. Its next record begins the migration. */
async function formerLog(seed = 1) {
  const { host, log, progress, append } = await started(simHost(seed))
  while (log.last < RECORDS) {
    append()
    await host.until(progress.when(() => progress.syncedTo === log.last))
  }
  await host.until(log.close())
  for (const name of logFilesOf(host.disk)) {
    replaceFile(host.disk, name.replace('.seg', '.log'), host.disk.files.get(name)!.read(0, Infinity))
    replaceFile(host.disk, name, undefined)
  }
  replaceFile(host.disk, GUARD, undefined)
  return started(host)
}

test('a log keeps its former names until a record is written', async () => {
  const { host, log } = await formerLog()
  await host.until(log.close())
  const again = await started(host)
  expect([extensionsOf(host), guardOf(host)]).toEqual([['log'], undefined])
  again.append()
  await host.until(again.log.close())
  expect([extensionsOf(host), decodeFileHeader(guardOf(host)!)?.version]).toEqual([['seg'], 9])
})

describe.each(['crash', 'cut'] as const)('a migration that ends in a %s', end => {
  test.each([1, 2, 3])('after any step loses nothing, and no segment lacks the guard (seed %i)', async seed => {
    const outcomes = new Set<string>()
    for (let steps = 0, isDone = false; !isDone; steps++) {
      const { host, progress, append } = await formerLog(seed)
      const before = host.disk.changes
      append()
      for (let i = 0; i < 2_000 && host.disk.changes - before < steps; i++) await host.sim.run(0.02)
      isDone = host.disk.changes - before < steps
      host.disk[end]()
      const guard = guardOf(host)
      outcomes.add(`${guard ? 'guard ' : ''}${extensionsOf(host)}`)
      if (guard !== undefined) expect(decodeFileHeader(guard)?.version).toBe(9)
      const again = await host.until(host.open())
      expect(again.last).toBeGreaterThanOrEqual(progress.syncedTo)
      expect(await numbersIn(host, again)).toEqual(numbersUpTo(again.last))
      expect(extensionsOf(host)).toEqual([guard ? 'seg' : 'log'])
      expect([...host.disk.files.keys()].filter(name => name.endsWith('.tmp'))).toEqual([])
    }
    const possible = ['log', 'guard log', 'guard log,seg', 'guard seg']
    expect(possible).toEqual(expect.arrayContaining([...outcomes]))
    if (end === 'crash') expect([...outcomes]).toEqual(possible)
  })
})

test('reads, writes and the watch are not disturbed by a migration at any time', async () => {
  for (let seed = 0; seed < 60; seed++) {
    const { host, log, progress, losses, append } = await formerLog(seed)
    // The slow disk makes the migration overlap with polls of the watch.
    host.disk.delayMs = 100
    const reading = readAll(log)
    await host.sim.run(seed * 17)
    append()
    append()
    expect(
      textsOf(await host.until(reading))
        .map(Number)
        .slice(0, RECORDS),
    ).toEqual(numbersUpTo(RECORDS))
    await host.sim.run(10_000)
    expect([extensionsOf(host), losses, progress.failure]).toEqual([['seg'], [], undefined])
    expect(await numbersIn(host, log)).toEqual(numbersUpTo(RECORDS + 2))
  }
})

test('on a full disk, the migration follows the next deletion', async () => {
  const { host, log, progress, append } = await formerLog()
  await host.until(log.save(RECORDS, chunksOf('state')))
  await host.sim.run(100)
  // The writer gives up the reserve, which must not make room for the guard.
  const data = logFilesOf(host.disk).map(name => host.disk.files.get(name)!)
  host.disk.bytesMax = data.reduce((sum, { length }) => sum + length, 0)
  append()
  await host.sim.run(100)
  expect([extensionsOf(host), progress.failure]).toEqual([['log', 'state'], undefined])
  log.release(RECORDS)
  await host.until(progress.when(() => progress.syncedTo === RECORDS + 1))
  await host.until(log.close())
  expect((await host.until(host.open())).last).toBe(RECORDS + 1)
  expect(extensionsOf(host)).toEqual(['seg', 'state'])
})

test('a failed sync during the migration fails the log', async () => {
  const { host, progress, append } = await formerLog()
  host.disk.failing = 'sync'
  append()
  await host.sim.run(100)
  expect(progress.failure).toMatchObject({ code: 'ERR_TUTTI_LOG' })
})

test('a rotated guard is no damage, and is written again', async () => {
  const host = simHost()
  await host.until((await host.until(host.open())).close())
  replaceFile(host.disk, `${GUARD}.1`, guardOf(host))
  replaceFile(host.disk, GUARD, new Uint8Array())
  expect((await host.until(host.open())).rotated).toEqual([])
  expect(decodeFileHeader(guardOf(host)!)?.version).toBe(9)
  expect([...host.disk.files.keys()].filter(hasFormerName)).toEqual([])
})

test.each([undefined, new Uint8Array()])('a running log writes a deleted or emptied guard again (%o)', async rest => {
  const { host, losses, append } = await formerLog()
  append()
  await host.sim.run(10_000)
  replaceFile(host.disk, GUARD, rest)
  await host.sim.run(10_000)
  expect([decodeFileHeader(guardOf(host) ?? new Uint8Array())?.version, losses]).toEqual([9, []])
})
