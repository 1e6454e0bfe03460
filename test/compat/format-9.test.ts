import { execFileSync } from 'node:child_process'
import { readdirSync, rmSync } from 'node:fs'
import * as core from 'tutti'
import { backupLog, restoreLog, salvageLog } from 'tutti/log'
import * as maps from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { GUARD, hasFormerName } from '../../src/log/segment.js'
import { goBack } from './going-back.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { hasRelease, importRelease, PREVIOUS_RELEASE, ROOT } from './release.js'

type Build = typeof core & typeof maps

const FIXTURE = `${ROOT}test/compat/format-9.tar.gz`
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

describe.runIf(hasRelease())(PREVIOUS_RELEASE, { tags: 'slow' }, () => {
  const previous = async (): Promise<Build> => ({
    ...(await importRelease<typeof core>('tutti')),
    ...(await importRelease<typeof maps>('tutti/map')),
  })

  test.each(['a', 'new', 'restored', 'salvaged'])('refuses format 9, and changes nothing (%s)', async name => {
    const dir = unpack()
    await write(`${dir}/new`, false)
    await restoreLog(`${dir}/backup`, `${dir}/restored`)
    await salvageLog(`${dir}/a`, `${dir}/salvaged`)
    const files = readdirSync(`${dir}/${name}`)
    await expect(stockIn(`${dir}/${name}`, await previous())).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
    expect(readdirSync(`${dir}/${name}`)).toEqual(files)
  })

  test('opens it after the step for going back, which can be repeated', async () => {
    const dir = `${unpack()}/a`
    goBack(dir)
    goBack(dir)
    expect(await stockIn(dir, await previous())).toEqual(STOCK)
    expect(await stockIn(dir)).toEqual(STOCK)
  })

  test('begins a second log without the guard, which is refused until it is moved away', async () => {
    const dir = temporaryDirectory()
    await write(dir, false)
    rmSync(`${dir}/${GUARD}`)
    expect(await stockIn(dir, await previous())).toEqual({})
    await expect(stockIn(dir)).rejects.toThrow('move the *.log files out of the directory')
    for (const name of readdirSync(dir).filter(hasFormerName)) rmSync(`${dir}/${name}`)
    expect(await stockIn(dir)).toEqual(STOCK)
  })
})
