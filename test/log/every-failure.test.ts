import { describe, expect, test } from 'vitest'
import type { Disk } from '../../src/log/disk.js'
import { openLog } from '../../src/log/disk-log.js'
import { scanLog } from '../../src/log/scan.js'
import { FILE_HEADER_BYTES } from '../../src/log/segment.js'
import { SETTINGS, type SimHost, simHost, writeInFormat } from './hosts.js'
import { chunksOf, entry, Progress, readAll, textsOf } from './log-suite.js'

/** A full disk refuses only the calls that need room. */
const FAILING = { ENOSPC: /open|write|sync|rename/, EIO: /./ }
type Code = keyof typeof FAILING

/** A disk on which each call for which `fails` holds rejects with that code. A write first stores half of its bytes. */
function faulty(disk: Disk, code: Code, fails: (call: string) => boolean): Disk {
  const guard =
    (target, call: string, before = async (..._args) => {}) =>
    async (...args) => {
      if (!FAILING[code].test(call) || !fails(call)) return target[call](...args)
      await before(...args)
      throw Object.assign(new Error(code), { code })
    }
  async function open(name: string, bytes: number) {
    const file = await guard(disk, 'open')(name, bytes)
    const writeHalf = (pieces, at) => {
      const whole = Buffer.concat(pieces)
      return file.write([whole.subarray(0, whole.length >> 1)], at)
    }
    return { write: guard(file, 'write', writeHalf), sync: guard(file, 'sync'), close: () => file.close() }
  }
  const calls = ['list', 'read', 'size', 'rename', 'remove', 'sync'].map(call => [call, guard(disk, call)])
  return { ...Object.fromEntries(calls), path: disk.path, open, release: () => disk.release() }
}

interface Sizes {
  readonly recordBytes: number
  readonly segmentBytes: number
  /** The log exists already, in format 1 and with this many records. */
  readonly oldRecords?: number
}

const textOf = (number: number, { recordBytes }: Sizes) => `${number}`.padEnd(recordBytes, '.')

/** Appends, checkpoints and trimming, each while a write may be waiting for room. */
async function live({ sim, timer }: SimHost, disk: Disk, sizes: Sizes) {
  const progress = new Progress()
  const saved: number[] = []
  const expectLogError = error => void expect(error.code).toMatch(/^ERR_TUTTI_LOG/)
  const log = await openLog(disk, timer, { ...SETTINGS, segmentBytes: sizes.segmentBytes, reserveBytes: 65_536 }).catch(
    expectLogError,
  )
  if (log === undefined) return disk.release().then(() => ({ progress, saved, appended: 0 }))
  log.start(progress)
  const save = (upTo: number) =>
    log.save(upTo, chunksOf('state', `${upTo}`)).then(() => saved.push(upTo), expectLogError)
  const steps = {
    4: () => save(4),
    9: () => save(8),
    10: () => log.release(5),
  }
  for (let number = log.last + 1; number <= 11; number++) {
    log.append([entry(textOf(number, sizes))], true)
    await sim.sleep(200)
    await steps[number]?.()
    await progress.when(() => progress.syncedTo === number || progress.failure !== undefined)
  }
  await log.close()
  return { progress, saved, appended: log.last }
}

/** Fails call number `n`, and the next `repeats` calls of its kind. Returns false if the life has fewer calls. */
async function survives(n: number, code: Code, repeats: number, sizes: Sizes): Promise<boolean> {
  const host = simHost(n)
  if (sizes.oldRecords !== undefined) {
    const texts = Array.from({ length: sizes.oldRecords }, (_, i) => textOf(i + 1, sizes))
    await writeInFormat(host, 1, texts.map(entry))
  }
  let calls = 0
  let failed: string | undefined
  const disk = faulty(host.disk.mount(), code, call => {
    if (++calls === n) failed = call
    return call === failed && repeats-- >= 0
  })
  const { progress, saved, appended } = await host.until(live(host, disk, sizes))
  const where = `call ${n}: ${failed}`
  if (code === 'ENOSPC' && failed === 'write') expect(progress.syncedTo, where).toBe(appended)

  const reader = host.disk.mount()
  const { segments } = await host.until(scanLog(reader, () => {}))
  // A failed write leaves nothing after the last block of a full segment.
  const full = segments.slice(0, -1).map(({ name, bytes }) => ({ name, bytes }))
  expect(await host.until(reader.list()), where).toEqual(expect.arrayContaining(full))
  await reader.release()

  const log = await host.until(host.open())
  const records = await host.until(readAll(log))
  expect(log.last, where).toBeGreaterThanOrEqual(Math.max(progress.syncedTo, sizes.oldRecords ?? 0))
  expect(log.last - records.length, where).toBeLessThanOrEqual(log.checkpoints.at(-1) ?? 0)
  expect(textsOf(records), where).toEqual(records.map(({ number }) => textOf(number, sizes)))
  expect(log.checkpoints, where).toEqual(expect.arrayContaining(saved.slice(-1)))
  for (const upTo of log.checkpoints) expect(await host.until(textIn(log.load(upTo))), where).toBe(`state${upTo}`)
  return failed !== undefined
}

async function textIn(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  let text = ''
  for await (const chunk of chunks) text += Buffer.from(chunk)
  return text
}

describe.each([
  ['ENOSPC', 2],
  ['EIO', 0],
] as const)('a log opens whole after %s in any disk call', (code, repeats) => {
  async function failEach(sizes: Sizes): Promise<void> {
    let n = 1
    while (await survives(n, code, repeats, sizes)) n++
    expect(n).toBeGreaterThan(60)
  }

  test('if segments fill up', () => failEach({ recordBytes: 1_500, segmentBytes: 4_096 }))
  test.each([0, 1])('if its format rises after %i records', { tags: 'slow' }, oldRecords =>
    failEach({ recordBytes: 1_500, segmentBytes: 4_096, oldRecords }),
  )
  test('if checkpoints end the segments', { tags: 'slow' }, () =>
    failEach({ recordBytes: 100_000, segmentBytes: 1 << 26 }),
  )
})

async function twoSegments(): Promise<SimHost> {
  const host = simHost()
  const log = await host.until(host.open({ segmentBytes: 4_096 }))
  const progress = new Progress()
  log.start(progress)
  for (const letter of 'abc') {
    const number = log.append([entry(letter.repeat(1_500))], true)
    await host.until(progress.when(() => progress.syncedTo === number))
  }
  await host.until(log.close())
  return host
}

test('half a block that 0.5 has left before a new segment is no damage', async () => {
  const host = await twoSegments()
  const disk = host.disk.mount()
  const [first, second] = (await host.until(disk.list())).filter(({ name }) => name.endsWith('.seg'))
  const half = await host.until(disk.read(second.name, FILE_HEADER_BYTES, 700))
  const file = await host.until(disk.open(first.name, first.bytes))
  await host.until(file.write([half], first.bytes).then(() => file.close()))
  await disk.release()
  const records = await host.until(host.open().then(readAll))
  expect(textsOf(records).map(([letter]) => letter)).toEqual([...'abc'])
})

test('an unreadable sector at the start is damage, which can heal', async () => {
  const host = await twoSegments()
  const disk = faulty(host.disk.mount(), 'EIO', call => call === 'read')
  const log = await host.until(openLog(disk, host.timer, { ...SETTINGS, toleratesDamage: true }))
  expect(log.damage).toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT', cause: { code: 'EIO' } })
})
