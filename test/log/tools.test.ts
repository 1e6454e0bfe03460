import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { messagesRecord } from '../../src/log/messages-record.js'
import { encodeRecord } from '../../src/log/record.js'
import { decodeFileHeader, encodeFileHeader, GUARD, isLogFile } from '../../src/log/segment.js'
import { inspectLog, salvageLog } from '../../src/log-directory.js'
import { tutti } from '../../src/wire/generated/control.js'
import { runHere } from '../cli/run-here.js'
import { type FileHost, fileHost } from './hosts.js'
import { entry, Progress } from './log-suite.js'

let host: FileHost

beforeEach(async () => {
  host = await fileHost()
})

afterEach(() => host.close())

/** Messages of the sender with this rank. */
function messagesOf(rank: number, count: number, bytes: number) {
  const messages = Buffer.alloc(count * (4 + bytes))
  for (let i = 0; i < count; i++) messages.writeUInt32BE(bytes, i * (4 + bytes))
  return messagesRecord({ rank, safe: true, channel: 0, count, index: 1 }, messages)
}

/** A log with two views, 13 messages and a checkpoint. */
async function write(): Promise<void> {
  const log = await host.open({ segmentBytes: 5000 })
  const progress = new Progress()
  log.start(progress)
  const view = (id: number, ...names: string[]) =>
    encodeRecord('view', { view: { id, lineage: Buffer.alloc(8, 0xab), members: names.map(name => ({ name })) } })
  const entries = [
    view(1, 'alice'),
    messagesOf(0, 3, 100),
    view(2, 'alice', 'bob'),
    messagesOf(0, 2, 2000),
    messagesOf(1, 8, 100),
  ]
  for (const entry of entries) {
    const number = log.append([entry], true)
    await progress.when(() => progress.syncedTo === number)
  }
  await log.save(2, Readable.from([tutti.CheckpointHeader.encode({ index: 4 }).finish(), Buffer.from('state')]))
  await log.close()
}

describe('tutti log', () => {
  it.each([
    ['record', 9],
    ['checkpoint', 8],
  ])('gives the format to which a %s has raised the log', async (newest, format) => {
    await write()
    await rm(join(host.dir, GUARD))
    for (const name of (await readdir(host.dir)).filter(isLogFile)) {
      const bytes = await readFile(join(host.dir, name))
      bytes.set(encodeFileHeader({ ...decodeFileHeader(bytes)!, version: 1 }))
      await rm(join(host.dir, name))
      await writeFile(join(host.dir, name.replace('.seg', '.log')), bytes)
    }
    expect((await inspectLog(host.dir)).format).toBe(1)
    const log = await host.open()
    const progress = new Progress()
    log.start(progress)
    if (newest === 'record') log.append([messagesOf(0, 1, 100)], true)
    else await log.save(5, Readable.from([tutti.CheckpointHeader.encode({ index: 13 }).finish()]))
    await log.close()
    expect((await inspectLog(host.dir)).format).toBe(format)
  })

  it('lists views, messages by sender, checkpoints and sizes', { tags: 'slow' }, async () => {
    await write()
    const { views, checkpoints, last, group, records, fault } = await inspectLog(host.dir)
    expect({ group, last, records, fault }).toEqual({ group: 'orders', last: 5, records: { view: 2, messages: 3 } })
    expect(checkpoints).toMatchObject([{ upTo: 2, index: 4, isIntact: true }])
    expect(views).toMatchObject([
      { id: 1, record: 1, senders: [{ name: 'alice', messages: 3 }] },
      {
        id: 2,
        record: 3,
        senders: [
          { name: 'alice', messages: 2 },
          { name: 'bob', messages: 8 },
        ],
      },
    ])
    const { code, stdout } = await runHere('log', host.dir)
    expect(code).toBe(0)
    expect(stdout).toMatch(/^orders\nrecords 1 to 5 in \d files?, \d+\.\d kB\ncheckpoint up to message 4, \d+ B\n/)
    expect(stdout).toMatch(
      /view 2 of lineage abababababababab +messages.*\n +alice +2 .*\n +bob +8 .*\n\nThe log is intact\.\n$/,
    )
    expect(JSON.parse((await runHere('log', host.dir, '--json')).stdout)).toMatchObject({ intact: true, last: 5 })
  })

  it('works while a member uses the log', async () => {
    const log = await host.open()
    expect(await inspectLog(host.dir)).toMatchObject({ last: 0, fault: undefined })
    await log.close()
  })

  it('--verify finds damage, and --salvage saves the rest under the old numbers', { tags: 'slow' }, async () => {
    const out = join(host.dir, 'saved')
    const log = await host.open({ segmentBytes: 1200 })
    const progress = new Progress()
    log.start(progress)
    for (let number = 1; number <= 20; number++) {
      log.append([entry(String(number).repeat(100))], true)
      await progress.when(() => progress.syncedTo === number)
    }
    await log.close()
    const [, second, third] = (await readdir(host.dir)).filter(name => name.endsWith('.seg')).sort()
    const bytes = await readFile(join(host.dir, second))
    bytes[700] ^= 1
    await writeFile(join(host.dir, second), bytes)
    await rm(join(host.dir, third))

    const { code, stdout } = await runHere('log', host.dir, '--verify')
    expect(stdout.replaceAll('\n', ' ')).toMatch(new RegExp(`^${second} is damaged at offset \\d+\\. .* --salvage OUT`))
    expect(code).toBe(1)

    const { saved, lost } = await salvageLog(host.dir, out)
    expect(saved + lost).toBe(20)
    expect(lost).toBeGreaterThan(1)
    const copy = await host.open({ segmentBytes: 1200 }).catch(error => error)
    expect(copy).toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
    const { records, last, fault } = await inspectLog(out)
    expect({ records, last, fault }).toEqual({ records: { unknown: saved, lost: lost + 1 }, last: 21 })
    await expect(salvageLog(host.dir, out)).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  })
})
