// @module-tag slow

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, renameSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { type Group, join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test, vi } from 'vitest'
import { writeKeyPairs } from '../../src/cli/key-files.js'
import { numberIn } from '../../src/log/segment.js'
import { StateTable } from '../../src/services/byzantine/state-table.js'
import { loopback, temporaryDirectory, until } from './loopback.js'

const NAMES = ['a', 'b', 'c', 'd']
const ENTRIES = new Map<string, unknown>([
  ['tagged', [undefined, 2n ** 70n, Float32Array.of(1.5), JSON.parse('{"__proto__":1}')]],
  ...Array.from({ length: 12 }, (_, i) => [`key ${i}`, i] as const),
])

/** They put large snapshots into the checkpoints and the records. */
const LARGE = new Map<string, unknown>(['w', 'x', 'y', 'z'].map(key => [key, key.repeat(40_000)]))

/** A state with two references to one object. */
const SHARED = {
  initial: () => Array(2).fill({ sum: 0 }),
  apply([first], amount) {
    first.sum += amount
  },
}

/** Four logs with checkpoints, and the keys that were made for them. */
const fixtureOf = (format: number | '4-epochs') => `${import.meta.dirname}/format-${format}.tar.gz`

const membersIn = (dir: string) =>
  Object.fromEntries(NAMES.map(name => [name, readFileSync(`${dir}/keys/${name}.pub`)]))

function start(dir: string, name: string, { port } = loopback(), log = name) {
  const members = membersIn(dir)
  const byzantine = { key: readFileSync(`${dir}/keys/${name}.key`), members, checkpointBytes: 65_536 }
  return join('ledger', {
    interface: '127.0.0.1',
    port,
    name,
    byzantine,
    receive: false,
    log: { dir: `${dir}/${log}` },
  })
}

async function withMaps(dir: string, use: (maps: ReplicatedMap<unknown>[], groups: Group[]) => Promise<unknown>) {
  const network = loopback()
  const groups = await Promise.all(NAMES.map(name => start(dir, name, network)))
  try {
    await use(await Promise.all(groups.map(group => ReplicatedMap.open(group, 'entries'))), groups)
  } finally {
    await Promise.all(groups.map(group => group.leave()))
  }
}

test.each([
  [2, ENTRIES],
  [4, new Map([...ENTRIES, ...LARGE])],
  [7, new Map([...ENTRIES, ...LARGE])],
])('logs of format %i open whole, and continue at level 3', async (format, entries) => {
  if (process.env.RECORD_BYZANTINE === String(format)) await record(format, entries)
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', fixtureOf(format), '-C', dir])
  await expect(start(dir, 'a', loopback(), 'b')).rejects.toThrow('the log belongs to the member b')
  const formats = () =>
    readdirSync(`${dir}/a`)
      .filter(name => numberIn('segment', name) !== undefined)
      .map(name => readFileSync(`${dir}/a/${name}`)[4])
  const changes = vi.spyOn(StateTable.prototype, 'change')
  onTestFinished(() => changes.mockRestore())
  const levels = () => [...new Set(changes.mock.contexts as StateTable[])].map(({ level }) => level)
  await withMaps(dir, async maps => {
    do await maps[0].set('new', true)
    while (levels().filter(level => level === 3).length < NAMES.length)
    await until(() => maps.every(map => map.has('new')))
    for (const map of maps) expect(new Map(map)).toEqual(new Map([...entries, ['new', true]]))
  })
  expect(formats().at(-1)).toBe(7)
})

test('logs of format 7 have an initial state with shared objects', async () => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', fixtureOf(7), '-C', dir])
  await withMaps(dir, async (_, [group]) => {
    const shared = await group.replicate('shared', { ...SHARED, initial: () => [] })
    await shared.send(2)
    expect(shared.state).toEqual([{ sum: 7 }, { sum: 7 }])
  })
})

/** Replaces the key of d in a group whose logs have format 2, and writes once more. */
async function replaceKey(dir: string) {
  const network = loopback()
  const groups = await Promise.all(NAMES.map(name => start(dir, name, network)))
  for (const kind of ['key', 'pub']) renameSync(`${dir}/keys/d.${kind}`, `${dir}/keys/old-d.${kind}`)
  writeKeyPairs(`${dir}/keys`, ['d'])
  groups[3].on('error', () => {}).on('left', () => {})
  await Promise.all(groups.map(group => group.reconfigure({ members: membersIn(dir) })))
  await groups[3].leave()
  groups[3] = await start(dir, 'd', network)
  await (await ReplicatedMap.open(groups[3], 'entries')).set('by the new key', true)
  await Promise.all(groups.map(group => group.leave()))
}

test('logs with a replaced key open whole', async () => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', fixtureOf('4-epochs'), '-C', dir])
  await withMaps(dir, async maps => {
    await maps[0].set('new', true)
    await until(() => maps.every(map => map.has('new')))
    for (const map of maps) expect(new Map(map)).toEqual(new Map([...ENTRIES, ['by the new key', true], ['new', true]]))
  })
})

test('a group whose logs have format 2 replaces a key', async () => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', fixtureOf(2), '-C', dir])
  await replaceKey(dir)
})

async function record(format: number, entries: ReadonlyMap<string, unknown>) {
  const dir = temporaryDirectory()
  writeKeyPairs(`${dir}/keys`, NAMES)
  await withMaps(dir, async ([map], groups) => {
    const [shared] = await Promise.all(groups.map(group => group.replicate('shared', SHARED)))
    await shared.send(5)
    for (const [key, value] of entries) {
      await map.set(key, value)
      if (LARGE.has(key)) await delay(2_000)
    }
  })
  execFileSync('tar', ['-czf', fixtureOf(format), '--exclude=reserve*', '-C', dir, 'keys', ...NAMES])
}
