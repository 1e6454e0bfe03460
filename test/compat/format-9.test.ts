import { execFileSync } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'
import * as core from 'tutti'
import { backupLog, restoreLog } from 'tutti/log'
import * as maps from 'tutti/map'
import { expect, test } from 'vitest'
import { GUARD, hasFormerName } from '../../src/log/segment.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { hasRelease, importRelease, ROOT } from './release.js'

type Build = typeof core & typeof maps

const FIXTURE = `${ROOT}test/compat/format-9.tar.gz`
const SECOND_LOG = `${ROOT}test/compat/old-rules/second-log.tar.gz`
const CURRENT = { ...core, ...maps }
/** The first entry is in a checkpoint, and the second one in a segment. */
const STOCK = { apples: 1, pears: 2 }

const start = (dir: string, build: Build) =>
  build.join('formats', { ...loopback(), name: 'a', servers: 1, log: { dir } })

async function stockIn(dir: string, build: Build = CURRENT): Promise<Record<string, unknown>> {
  const group = await start(dir, build)
  try {
    return Object.fromEntries(await build.ReplicatedMap.open(group, 'stock'))
  } finally {
    await group.leave()
  }
}

async function write(dir: string, hasCheckpoint: boolean): Promise<void> {
  const group = await start(dir, CURRENT)
  const stock = await maps.ReplicatedMap.open(group, 'stock')
  await stock.set('apples', STOCK.apples)
  if (hasCheckpoint) await group.checkpoint()
  await stock.set('pears', STOCK.pears)
  await group.leave()
}

function unpack(): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  return dir
}

if (process.env.RECORD_FORMAT === '9')
  test('record', async () => {
    const dir = temporaryDirectory()
    await write(`${dir}/a`, true)
    await backupLog(`${dir}/a`, `${dir}/backup`)
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'backup'])
  })

test.each(['a', 'restored'])('a log of format 9 opens whole (%s)', async name => {
  const dir = unpack()
  if (name === 'restored') await restoreLog(`${dir}/backup`, `${dir}/restored`)
  expect(await stockIn(`${dir}/${name}`)).toEqual(STOCK)
})

test('a job that deletes *.log loses nothing, and the next start writes the guard again', async () => {
  const dir = `${unpack()}/a`
  execFileSync('find', [dir, '-name', '*.log', '-delete'])
  expect(await stockIn(dir)).toEqual(STOCK)
  expect(readdirSync(dir)).toContain(GUARD)
})

test('the second log that 0.10 begins in a directory without a guard is refused until it is moved away', async () => {
  const dir = `${unpack()}/a`
  rmSync(`${dir}/${GUARD}`)
  execFileSync('tar', ['-xzf', SECOND_LOG, '-C', dir, '--strip-components=1'])
  await expect(stockIn(dir)).rejects.toThrow('move the *.log files out of the directory')
  for (const name of readdirSync(dir).filter(hasFormerName)) rmSync(`${dir}/${name}`)
  expect(await stockIn(dir)).toEqual(STOCK)
})

test.runIf(hasRelease()).each(['new', 'restored'])(
  'the previous release opens a log of this one (%s)',
  { tags: 'slow' },
  async name => {
    const dir = unpack()
    await write(`${dir}/new`, false)
    await restoreLog(`${dir}/backup`, `${dir}/restored`)
    const previous = { ...(await importRelease('tutti')), ...(await importRelease('tutti/map')) }
    expect(await stockIn(`${dir}/${name}`, previous)).toEqual(STOCK)
  },
)
