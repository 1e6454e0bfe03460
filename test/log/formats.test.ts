import { openGroup } from 'tutti'
import { describe, expect, test } from 'vitest'
import { copyStoppedLog } from '../../src/log/backup/stopped.js'
import { encodeRecord, RECORD_TYPES } from '../../src/log/record.js'
import { reform } from '../../src/log/reform.js'
import { decodeFileHeader, FILE_HEADER_BYTES, isLogFile } from '../../src/log/segment.js'
import { type SimHost, simHost, writeInFormat } from './hosts.js'
import { entry, Progress, readAll, textsOf } from './log-suite.js'

const BYZANTINE_RECORD = { type: RECORD_TYPES.byzantine, body: [Uint8Array.of(0)] }

/** From the oldest segment to the newest. */
async function formatsOf(host: SimHost): Promise<number[]> {
  const disk = host.disk.mount()
  const names = (await host.until(disk.list())).map(({ name }) => name).filter(isLogFile)
  const headers = await host.until(Promise.all(names.sort().map(name => disk.read(name, 0, FILE_HEADER_BYTES))))
  await disk.release()
  return headers.map(header => decodeFileHeader(header)!.version)
}

/** Opens the log, appends the texts, and returns all that it then has. */
async function append(host: SimHost, isByzantine: boolean, ...texts: string[]): Promise<string[]> {
  const log = await host.until(host.open({ isByzantine }))
  const progress = new Progress()
  log.start(progress)
  const last = log.append(texts.map(entry), true)
  await host.until(progress.when(() => progress.writtenTo === last || texts.length === 0))
  const records = await host.until(readAll(log))
  await host.until(log.close())
  return textsOf(records)
}

describe.each([
  { kind: 'crash-tolerant', isByzantine: false, format: 8, earlier: [1, 3, 5, 6], other: 7 },
  { kind: 'Byzantine', isByzantine: true, format: 7, earlier: [2, 4], other: 8 },
])('a $kind log', ({ isByzantine, format, earlier, other }) => {
  test('is created in its format, and stays in one segment', async () => {
    const host = simHost()
    await append(host, isByzantine, 'a')
    await append(host, isByzantine, 'b')
    expect(await formatsOf(host)).toEqual([format])
  })

  test.each(earlier)('of format %i continues in a segment of its format', async version => {
    const host = simHost()
    await writeInFormat(host, version, [entry('a')])
    expect(await append(host, isByzantine, 'b')).toEqual(['a', 'b'])
    expect(await formatsOf(host)).toEqual([version, format])
  })

  test.each([earlier[0], other])('takes over an empty segment of format %i', async version => {
    const host = simHost()
    await writeInFormat(host, version, [])
    expect(await append(host, isByzantine, 'a')).toEqual(['a'])
    expect(await formatsOf(host)).toEqual([format])
  })

  test.each([earlier[0], other])('keeps format %i while no record is written', async version => {
    const host = simHost()
    await writeInFormat(host, version, [entry('a')])
    expect(await append(host, isByzantine)).toEqual(['a'])
    expect(await formatsOf(host)).toEqual([version])
  })
})

describe('the records tell the kind of a log, which a refusal leaves in its format', () => {
  test.each([2, 4, 7])('the tools for crash-tolerant logs refuse a Byzantine one of format %i', async version => {
    const host = simHost()
    await writeInFormat(host, version, [BYZANTINE_RECORD])
    const disk = host.disk.mount()
    await expect(host.until(copyStoppedLog(disk, 0).next())).rejects.toThrow('the log of a Byzantine group')
    const reforming = reform(disk, host.timer, { random: () => 1, timeOfDayMs: 0 })
    await expect(host.until(reforming)).rejects.toThrow('belongs to a Byzantine group')
    expect(await formatsOf(host)).toEqual([version])
  })

  test.each([
    ['a Byzantine', 2, BYZANTINE_RECORD, undefined],
    [
      'a crash-tolerant',
      1,
      encodeRecord('cut', { index: 0 }),
      { key: 'a', members: { a: 'a', b: 'b', c: 'c', d: 'd' } },
    ],
  ])('a member of the other mode refuses %s log', async (kind, version, record, byzantine) => {
    const host = simHost()
    await writeInFormat(host, version, [record])
    const log = await host.until(host.open({ isByzantine: byzantine !== undefined }))
    const joining = host.sim.launch('a', 'orders', { name: 'a', byzantine }, (group, options, ports) =>
      openGroup(group, { ...options, log: { dir: 'log' } }, { ...ports, log }),
    )
    await expect(host.until(joining)).rejects.toThrow(`belongs to ${kind} group`)
    await host.until(log.close())
    expect(await formatsOf(host)).toEqual([version])
  })
})
