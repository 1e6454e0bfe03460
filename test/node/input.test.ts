// Input that only a real member reads: paths, the size of segments, and the empty list of peers.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { type JoinOptions, join, openObserver } from 'tutti'
import { backupLog, inspectBackup, inspectLog, openFileLog, restoreLog, salvageLog, setLogAside } from 'tutti/log'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { readPath } from '../../src/base/input/paths.js'
import { runHere } from '../cli/run-here.js'
import { freePort } from '../ports.js'
import { warningsOf } from '../warnings/warnings.js'

async function joinAndLeave(options: JoinOptions): Promise<void> {
  const loopback = { name: 'a', interface: '127.0.0.1', port: freePort(), failureTimeoutMs: 10_000, waiting() {} }
  const group = await join('shop', { ...loopback, ...options })
  await group.on('message', () => {}).send('hello')
  await group.leave()
}

describe('a path', () => {
  let home: string
  const setHome = (path: string) => vi.stubEnv('HOME', path).stubEnv('USERPROFILE', path)

  beforeEach(() => {
    const before = process.cwd()
    const root = mkdtempSync(joinPath(tmpdir(), 'tutti-paths-'))
    home = joinPath(root, 'home')
    for (const name of ['home', 'work']) mkdirSync(joinPath(root, name))
    process.chdir(joinPath(root, 'work'))
    setHome(home)
    return () => {
      vi.unstubAllEnvs()
      process.chdir(before)
      rmSync(root, { recursive: true })
    }
  })

  test('that begins with ~/ is in the home directory, for join and for tutti/log', { tags: 'slow' }, async () => {
    await joinAndLeave({ servers: 1, log: { dir: '~/data' } })
    expect(await inspectLog('~/data')).toMatchObject({ group: 'shop' })
    await backupLog('~/data', '~/backup')
    expect(await inspectBackup('~/backup')).toMatchObject({ group: 'shop' })
    await restoreLog('~/backup', '~/restored')
    await salvageLog('~/data', '~/saved')
    expect(await setLogAside('~/saved')).toContain(joinPath(home, 'saved'))
    await (await openFileLog({ dir: '~/opened', group: 'shop' })).close()
    expect(readdirSync(home).sort()).toEqual(['backup', 'data', 'opened', 'restored', 'saved'])
    expect(readdirSync('.')).toEqual([])
  })

  test('that begins with ~/ is in the home directory, for the flags and arguments of commands', async () => {
    expect(await runHere('key', 'ann', '--dir=~/keys')).toMatchObject({ code: 0 })
    expect(existsSync(joinPath(home, 'keys', 'ann.pub'))).toBe(true)
    expect((await runHere('send', 'shop', '~/keys')).stderr).toContain(`${joinPath(home, 'keys')} is a directory`)
  })

  test('that exists in a folder named ~ stays there', { tags: 'slow' }, async () => {
    mkdirSync('~/kept', { recursive: true })
    await joinAndLeave({ servers: 1, log: { dir: '~/kept' } })
    expect(await inspectLog('./~/kept')).toMatchObject({ group: 'shop' })
    expect(readdirSync(home)).toEqual([])
  })

  test.each(['', '/nonexistent'])('that begins with ~/ is refused if the home directory is %j', async path => {
    setHome(path)
    const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringMatching(/^log\.dir .* no home directory/) }
    await expect(joinAndLeave({ log: { dir: '~/data' } })).rejects.toMatchObject(refusal)
    expect(readdirSync('.')).toEqual([])
  })

  test.each([
    ['~ann/data', 'a ~ that the shell has not expanded'],
    ['undefined/data', 'a variable that is not set'],
    ['$HOME/data', 'a variable that the shell has not expanded'],
    ['$(STATE)/data', 'a variable that the shell has not expanded'],
    ['$STATE-data', 'a variable that the shell has not expanded'],
    ['%APPDATA%/data', 'a variable that the shell has not expanded'],
    ['data\r', 'Windows line ends'],
  ])('such as %j is refused, unless it exists', async (path, problem) => {
    const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(problem) }
    await expect(joinAndLeave({ log: { dir: path } })).rejects.toMatchObject(refusal)
    await expect(openFileLog({ dir: path, group: 'shop' })).rejects.toMatchObject(refusal)
    expect(await runHere('key', 'ann', '--dir', path)).toMatchObject({ code: 2, stderr: refusal.message })
    expect(readdirSync('.')).toEqual([])
    mkdirSync(path, { recursive: true })
    expect(readPath('log.dir', path)).toBe(path)
  })

  test.each(['./~/data', './$HOME', 'a/~/b', 'my data', 'price$', '$5', '100%'])('such as %j is accepted', path => {
    expect(readPath('log.dir', path)).toBe(path)
  })
})

test('a size of segments that cannot be read is refused', async () => {
  const opening = openFileLog({ dir: joinPath(tmpdir(), 'tutti-never-created'), group: 'shop', segmentBytes: '1 meg' })
  await expect(opening).rejects.toThrow("segmentBytes must be a number of bytes, not '1 meg'. You can add a unit")
})

test('an empty list of peers causes a warning that names the option', { tags: 'slow' }, async () => {
  await joinAndLeave({ peers: [] })
  const observer = await openObserver('shop', { interface: '127.0.0.1', peers: [] })
  onTestFinished(() => observer.close())
  expect(await warningsOf('TUTTI_PEERS')).toEqual(Array(2).fill(expect.stringContaining('peers is an empty list')))
})
