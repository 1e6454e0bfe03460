// @module-tag slow

// Real servers, whose log directories other programs delete or move.
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { type Group, join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { toolWriter } from '../../src/log/tool-writer.js'
import { openFileLog } from '../../src/node/files/file-log.js'
import { freeRange } from '../ports.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'

allowWarnings('TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED', 'TUTTI_WAITING', 'TUTTI_EXCLUDED')

let root: string
let groups: Group[] = []

beforeEach(() => {
  root = fs.mkdtempSync(`${tmpdir()}/tutti-`)
})
afterEach(async () => {
  await Promise.allSettled(groups.splice(0).map(group => group.leave()))
  fs.rmSync(root, { recursive: true })
})

async function startServers(parent: string) {
  const common = { servers: 3, peers: '127.0.0.1', port: freeRange(), failureTimeoutMs: 5_000 }
  groups = await Promise.all(
    [...'abc'].map(name => join('shop', { name, log: { dir: `${parent}/${name}` }, ...common })),
  )
  const errors: string[] = []
  for (const group of groups) group.on('error', ({ message }) => errors.push(message))
  const maps = await Promise.all(groups.map(group => ReplicatedMap.open(group, 'stock')))
  await maps[0].set('apples', 1)
  return { maps, errors }
}

const faults = () => groups.map(group => group.stats().diskFault)
const remove = (path: string) => fs.rmSync(path, { recursive: true })

/** What can become of a directory. A file in its place keeps even root from creating a new one. */
const FATES: Record<string, (dir: string) => void> = {
  deleted: remove,
  'moved away': dir => fs.renameSync(dir, `${root}/moved`),
  'deleted for good'(dir) {
    remove(dir)
    fs.writeFileSync(dir, '')
  },
}

async function expectAfterRestart(entries: object): Promise<void> {
  await Promise.all(groups.map(group => group.leave()))
  const { maps } = await startServers(`${root}/data`)
  expect(Object.fromEntries(maps[0])).toEqual(entries)
}

const whenRewritten = () =>
  expect.poll(async () => (await warningsOf('TUTTI_LOG_REPLACED')).length, { timeout: 15_000 }).toBe(3)

test.each(['deleted', 'moved away', 'emptied'])(
  'servers whose directories are all %s write their logs again, and lock them',
  { timeout: 40_000 },
  async fate => {
    const { maps, errors } = await startServers(`${root}/data`)
    await maps[0].set('plums', 3)
    for (const group of groups) await group.checkpoint()
    if (fate !== 'emptied') FATES[fate](`${root}/data`)
    else for (const path of fs.globSync(`${root}/data/*/*`)) remove(path)
    await whenRewritten()
    await maps[1].set('pears', 2)
    expect([errors, faults()]).toEqual([[], [null, null, null]])
    expect(fs.readdirSync(`${root}/data/a`)).toEqual(expect.arrayContaining(['0000000000000000.log', 'reserve']))
    const rival = openFileLog({ dir: `${root}/data/a`, group: 'shop' })
    await expect(rival).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
    await expectAfterRestart({ apples: 1, pears: 2, plums: 3 })
  },
)

test('servers without a directory confirm nothing, and go on once it can be created', { timeout: 60_000 }, async () => {
  const { maps, errors } = await startServers(`${root}/data`)
  FATES['deleted for good'](`${root}/data`)
  await expect.poll(faults, { timeout: 10_000 }).toEqual(['damaged', 'damaged', 'damaged'])
  const write = maps[1].set('pears', 2)
  expect(await Promise.race([write, delay(2_000, 'waits')])).toBe('waits')
  expect([maps[2].get('apples'), errors]).toEqual([1, []])
  remove(`${root}/data`)
  await write
  await whenRewritten()
  await expectAfterRestart({ apples: 1, pears: 2 })
})

describe.each(Object.entries(FATES))('a directory is %s', (_, befall) => {
  test('and its log continues beyond the end of a segment', async () => {
    const log = await openFileLog({ dir: `${root}/data/a`, group: 'shop', segmentBytes: 4_096 })
    const writer = toolWriter(log)
    const append = () => writer.write([{ type: 1, body: [new Uint8Array(3_000)] }])
    await append()
    await expect.poll(() => fs.existsSync(`${root}/data/a/reserve`)).toBe(true)
    befall(`${root}/data`)
    for (let i = 0; i < 3; i++) await append()
    await writer.finish()
    expect(log.last).toBe(4)
  })
})

test('a server whose directory is deleted gets a new log, and locks that', { timeout: 40_000 }, async () => {
  const { maps, errors } = await startServers(root)
  // No checkpoint from memory can replace this message.
  for (const group of groups) group.on('message', () => {})
  await groups[0].send('order', { durable: true })
  remove(`${root}/c`)
  await expect.poll(() => faults()[2], { timeout: 10_000 }).toBe('damaged')
  await expect.poll(() => faults()[2], { timeout: 25_000 }).toBe(null)
  await maps[2].set('pears', 2)
  expect([maps[2].size, errors, (await warningsOf('TUTTI_LOG_REPLACED')).length]).toEqual([2, [], 1])
  await expect(openFileLog({ dir: `${root}/c`, group: 'shop' })).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
})

test('a deploy that switches a link on the way to the logs does not disturb them', { timeout: 30_000 }, async () => {
  for (const release of ['1', '2']) fs.mkdirSync(`${root}/${release}`)
  fs.symlinkSync(`${root}/1`, `${root}/current`)
  const { maps, errors } = await startServers(`${root}/current`)
  fs.symlinkSync(`${root}/2`, `${root}/next`)
  fs.renameSync(`${root}/next`, `${root}/current`)
  await delay(2_500)
  await maps[0].set('pears', 2)
  expect([faults(), errors, fs.readdirSync(`${root}/2`)]).toEqual([[null, null, null], [], []])
})
