import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { copyLog } from '../../src/log/backup/copy.js'
import { messagesRecord } from '../../src/log/messages-record.js'
import { readPersistentState } from '../../src/log/read-persistent-state.js'
import { toolWriter } from '../../src/log/tool-writer.js'
import { inspectLog, restoreLog } from '../../src/log-directory.js'
import { pack, packState } from '../../src/services/msgpack/index.js'
import { channelTag } from '../../src/wire/channel-tags.js'
import { runHere } from '../cli/run-here.js'
import { installed, viewOf } from '../protocol/membership/views.js'
import { type FileHost, fileHost } from './hosts.js'

let host: FileHost
beforeEach(async () => {
  host = await fileHost()
})
afterEach(() => host.close())

const REPLICAS = channelTag('tutti:replicas')
const MESSAGES: readonly [channel: number, data: Uint8Array][] = [
  [0, Buffer.from('shared')],
  [0, Buffer.from('debit 10\x1b')],
  [REPLICAS, pack(['change', 'map carts', packState({ set: 'anna', value: 2n })])],
  [REPLICAS, pack(['notice', 0, 0, new Uint8Array()])],
  [7, Uint8Array.of(0xff)],
]

/** A log of which the messages above the first one are to be removed. Returns the path of the file that keeps them. */
async function keep(beginsAfter?: number): Promise<string> {
  const log = await host.open()
  const { write, finish } = toolWriter(log)
  await write([installed('a1', viewOf(1, 'a1'))])
  for (const [i, [channel, data]] of MESSAGES.entries()) {
    const body = Buffer.concat([Buffer.alloc(4), data])
    body.writeUInt32BE(data.length)
    await write([messagesRecord({ rank: 0, safe: true, channel, count: 1, index: i + 1 }, body)])
  }
  const persisted = await readPersistentState(log, 'log')
  const file = await log.keep!(
    '1-5',
    copyLog({ group: 'orders', log, persisted, timeOfDayMs: 0, removal: { after: 1, beginsAfter } }),
  )
  await finish()
  return file
}

const oneLine = (text: string): string => text.replaceAll('\n', ' ')

test('`tutti log` names the file, and --removed prints its messages', { tags: 'slow' }, async () => {
  await keep()
  expect(oneLine((await runHere('log', host.dir)).stdout)).toContain(
    'Messages 2 to 5 were removed at 1970-01-01T00:00:00Z, because the group did not have them. They are kept in removed-1-1-5.backup.',
  )
  expect((await runHere('log', host.dir, '--removed')).stdout.split('\n')).toEqual([
    "2 'a' { text: 'debit 10\\x1B' }",
    "3 'a' { state: 'map carts', change: { set: 'anna', value: 2n } }",
    "5 'a' { channel: '0x00000007', base64: '/w==' }",
    '',
  ])
  const [, change] = (await runHere('log', host.dir, '--removed', '--json')).stdout.split('\n')
  expect(JSON.parse(change)).toEqual({
    file: 'removed-1-1-5.backup',
    index: 3,
    from: 'a',
    state: 'map carts',
    change: { set: 'anna', value: '2' },
  })
})

test('the file can be restored', { tags: 'slow' }, async () => {
  const out = join(host.dir, 'out')
  await restoreLog(await keep(), out)
  expect((await inspectLog(out)).index).toBe(5)
})

test('a file with only the newest messages says so, and cannot be restored', { tags: 'slow' }, async () => {
  const file = await keep(3)
  const { stdout, stderr } = await runHere('log', host.dir, '--removed')
  expect(stdout).toMatch(/^5 .*\n$/)
  expect(oneLine(stderr)).toContain('Those up to 3 did not fit.')
  await expect(restoreLog(file, join(host.dir, 'out'))).rejects.toThrow('cannot be restored')
  expect(await readdir(host.dir)).not.toContain('out')
})

test('a damaged file is reported, and the log counts as intact', { tags: 'slow' }, async () => {
  const file = await keep()
  await writeFile(file, (await readFile(file)).subarray(0, 40))
  expect(await runHere('log', host.dir)).toMatchObject({ code: 0, stdout: expect.stringContaining('is damaged') })
  expect(await runHere('log', host.dir, '--removed')).toMatchObject({ code: 1, stdout: '' })
})

test('--removed says if there is nothing', async () => {
  await (await host.open()).close()
  expect(await runHere('log', host.dir, '--removed')).toMatchObject({
    code: 0,
    stdout: '',
    stderr: 'The log has no removed messages.\n',
  })
})
