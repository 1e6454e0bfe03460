import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type Group, join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { backupLog, inspectBackup, restoreLog } from 'tutti/log'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { runTutti } from '../cli/pipe-process.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-10.tar.gz`
const NUMBERS = [...Array(40).keys()]
/** The file `cursor` in the fixture has the cursor of this message. */
const SAVED = 4

/** The fixture ages, so its messages must never expire. */
const start = (dir: string, network = loopback()): Promise<Group> =>
  join('formats', { ...network, name: 'a', servers: 1, log: { dir, keepMs: Number.POSITIVE_INFINITY } })

/** The numbers in the messages after that position, up to the last one, each with its cursor. */
async function readFrom(group: Group, from: string, last = NUMBERS.at(-1)): Promise<Map<number, string>> {
  const cursors = new Map<number, string>()
  for await (const { data, cursor } of new TopicBus(group).subscribe('line', { from })) {
    cursors.set(data.n, cursor)
    if (data.n === last) break
  }
  return cursors
}

/** Publishes these numbers, and then overwrites a map entry. A checkpoint ends a segment only if that has 256 KiB. */
async function fill(group: Group, numbers: number[]): Promise<void> {
  const [bus, map] = [new TopicBus(group), await ReplicatedMap.open(group, 'sessions')]
  for (const n of numbers) {
    await bus.publish('line', { n, pad: new Uint8Array(30_000) })
    if (n % 10 === 9) await group.checkpoint()
  }
  for (let i = 0; i < 5; i++) await map.set('cart', new Uint8Array(300_000)).then(() => group.checkpoint())
}

function unpacked(): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  return dir
}

async function expectHistory(dir: string, log: string): Promise<void> {
  await using group = await start(`${dir}/${log}`)
  const numbersFrom = async (from: string) => [...(await readFrom(group, from)).keys()]
  expect(await numbersFrom('start')).toEqual(NUMBERS)
  expect(await numbersFrom(readFileSync(`${dir}/cursor`, 'utf8'))).toEqual(NUMBERS.slice(SAVED + 1))
}

if (process.env.RECORD_FORMAT === '10')
  test('record', async () => {
    const dir = temporaryDirectory()
    const first = await start(`${dir}/first`)
    await fill(first, NUMBERS.slice(0, 20))
    writeFileSync(`${dir}/cursor`, (await readFrom(first, 'start', SAVED)).get(SAVED))
    await first.leave()
    await backupLog(`${dir}/first`, `${dir}/first.backup`)
    await restoreLog(`${dir}/first.backup`, `${dir}/a`)
    const group = await start(`${dir}/a`)
    await fill(group, NUMBERS.slice(20))
    await group.leave()
    await backupLog(`${dir}/a`, `${dir}/a.backup`)
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'a.backup', 'cursor'])
  })

test('a subscription reads through the stubs and copies of format 10', async () => {
  const dir = unpacked()
  expect(new Set(readdirSync(`${dir}/a/kept`).map(name => name.split('.')[1]))).toEqual(
    new Set(['kept', 'stub', 'copy']),
  )
  await expectHistory(dir, 'a')
})

test('a backup of version 2 restores the history', async () => {
  const dir = unpacked()
  expect(await restoreLog(`${dir}/a.backup`, `${dir}/restored`)).toMatchObject({ firstIndex: 1 })
  await expectHistory(dir, 'restored')
})

test('a new backup has the history, unless it is left out', async () => {
  const dir = unpacked()
  await backupLog(`${dir}/a`, `${dir}/whole.backup`)
  const { index, firstIndex } = await backupLog(`${dir}/a`, `${dir}/small.backup`, { history: false })
  expect(firstIndex).toBeGreaterThan(index - 5)
  expect(await inspectBackup(`${dir}/whole.backup`)).toMatchObject({ index, firstIndex: 1 })
  await restoreLog(`${dir}/whole.backup`, `${dir}/restored`)
  await expectHistory(dir, 'restored')
})

test('the command backs up the history of a running group, and prints its range', { tags: 'slow' }, async () => {
  const [dir, network] = [unpacked(), loopback()]
  const backup = (...args: string[]) =>
    runTutti(['backup', 'formats', ...args, '--interface', '127.0.0.1', '--port', `${network.port}`])
  {
    await using _ = await start(`${dir}/a`, network)
    expect((await backup(`${dir}/whole.backup`)).stdout.replaceAll('\n', ' ')).toMatch(/has the messages 1 to \d+\./)
    expect(
      JSON.parse((await backup(`${dir}/small.backup`, '--no-history', '--json')).stdout).firstIndex,
    ).toBeGreaterThan(40)
  }
  await restoreLog(`${dir}/whole.backup`, `${dir}/restored`)
  await expectHistory(dir, 'restored')
})
