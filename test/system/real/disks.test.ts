// @module-tag slow

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ownGroup, PipeProcess } from '../../cli/pipe-process.js'

const isRoot = process.getuid?.() === 0
const hasFiu = spawnSync('fiu-run').error === undefined
const PADDING = 'x'.repeat(20_000)

let dir: string
let group: string[]
let lives: PipeProcess[]
let isMounted: boolean

function start(name: string, launcher: string[] = []): PipeProcess {
  lives.push(new PipeProcess(name, [...group, '--expect', '3', '--log', join(dir, name)], launcher))
  return lives.at(-1)!
}

/** Starts a, b and c. @param launcher  of c */
async function startAll(launcher?: string[]): Promise<PipeProcess[]> {
  const members = [start('a'), start('b'), start('c', launcher)]
  await Promise.all(members.map(member => member.first('view')))
  return members
}

async function killAll(): Promise<void> {
  for (const member of lives) member.kill('SIGKILL')
  await Promise.all(lives.map(({ ended }) => ended))
}

/** libfiu replaces functions of the C library, which io_uring would bypass. */
const withFiu = () => ['env', 'UV_USE_IO_URING=0', 'fiu-run', '-x', '-f', join(dir, 'fiu')]
const fiu = ({ pid }: PipeProcess, command: string) =>
  execFileSync('fiu-ctrl', ['-f', join(dir, 'fiu'), '-c', command, String(pid)])

function send(member: PipeProcess, from: number, to: number): Promise<void> {
  for (let n = from; n < to; n++) member.send(`${n} ${PADDING}`, String(n), { durable: true })
  return member.until(() => member.of('sent').length === to)
}

/** After `kill -9` of all members, each has the confirmed messages once. */
async function expectAfterRestart(count: number): Promise<void> {
  await killAll()
  for (const member of await startAll()) {
    const numbers = member.of('message').map(({ data }) => Number.parseInt(data, 10))
    expect(numbers).toEqual(Array.from({ length: count }, (_, n) => n))
  }
}

/** The disk of c is full until `free` is called. */
async function expectStepOut([a, , c]: PipeProcess[], free: () => void): Promise<void> {
  const sent = send(a, 0, 600)
  await c.until(() => c.of('blocked').some(({ reason }) => reason === 'log'))
  await sent
  await c.until(() => c.of('excluded').some(({ reason }) => reason === 'disk'))
  free()
  await c.until(() => c.of('unblocked').some(({ reason }) => reason === 'log'))
  await c.until(() => c.of('message').length === 600)
  await expectAfterRestart(600)
}

describe('a process with a faulty disk', () => {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'tutti-disks-'))
    group = ownGroup()
    lives = []
    isMounted = false
  })
  afterEach(async () => {
    await killAll()
    if (isMounted) execFileSync('umount', [join(dir, 'c')])
    rmSync(dir, { recursive: true })
  })

  test.skipIf(!isRoot)('steps out while a small file system is full (needs root)', async () => {
    mkdirSync(join(dir, 'c'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=40m', 'tmpfs', join(dir, 'c')])
    isMounted = true
    const ballast = join(dir, 'c', 'ballast')
    writeFileSync(ballast, Buffer.alloc(31 << 20))
    await expectStepOut(await startAll(), () => rmSync(ballast))
  })

  test.skipIf(!hasFiu)('steps out while each write fails with ENOSPC (needs libfiu)', async () => {
    const members = await startAll(withFiu())
    const calls = ['pwrite', 'pwritev'].map(call => `name=posix/io/rw/${call}`)
    for (const call of calls) fiu(members[2], `enable ${call},failinfo=${constants.errno.ENOSPC}`)
    await expectStepOut(members, () => {
      for (const call of calls) fiu(members[2], `disable ${call}`)
    })
  })

  test.skipIf(!hasFiu)('ends after a failed sync, and continues after a restart (needs libfiu)', async () => {
    const [a, , c] = await startAll(withFiu())
    await send(a, 0, 20)
    fiu(c, `enable name=posix/io/sync/fdatasync,failinfo=${constants.errno.EIO}`)
    await send(a, 20, 40)
    expect(await c.ended).toBe(1)
    expect(c.of('error').at(-1)).toMatchObject({ code: 'ERR_TUTTI_LOG', message: expect.stringMatching(/\.seg: EIO/) })
    expect(await start('c').first('recovered')).toMatchObject({ replayed: 40 })
    await expectAfterRestart(40)
  })
})
