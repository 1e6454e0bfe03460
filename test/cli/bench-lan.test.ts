// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { distFile } from '../../src/base/package-files.js'
import { warnIfBusy } from '../../src/cli/bench/output.js'
import { expectShown } from '../repo/docs/outputs.js'
import { ownGroup } from './pipe-process.js'

/** Returns a function that starts a member of one run. */
function run(...common: string[]) {
  const args = [
    distFile('src/cli/main.js'),
    'bench',
    'lan',
    ...ownGroup().slice(1),
    '--warm-up',
    '0.1',
    '--rate',
    '200',
  ]
  return (name: string, ...own: string[]) => {
    const child = spawn(process.execPath, [...args, ...common, '--name', name, ...own])
    onTestFinished(() => void child.kill('SIGKILL'))
    const output = { stdout: '', stderr: '' }
    for (const stream of ['stdout', 'stderr'] as const)
      child[stream].on('data', text => {
        output[stream] += text
      })
    const ended = once(child, 'close').then(([code]) => ({ code, ...output }))
    return { child, ended, says: (text: string) => expect.poll(() => output.stderr).toContain(text) }
  }
}

test('a run waits for its members, refuses other settings, and gives all the result', async () => {
  const start = run('--seconds', '0.5', '--senders', '1', '--order', 'total')
  const b = start('b')
  await b.says('waiting for 1 more of 2')
  const refusal = expect.stringContaining('b runs with --size 1000 instead of --size 200')
  expect(await start('x', '--size', '200').ended).toMatchObject({ code: 2, stderr: refusal })
  await b.says('refused x')
  const result = JSON.parse((await start('a', '--json').ended).stdout)
  const members = [
    { name: 'a', isSender: true },
    { name: 'b', sentPerSecond: 0 },
  ]
  expect(result).toMatchObject({ partial: [], faults: [], members })
  expect(result.members[0].mbitOut).toBeGreaterThan(0)
  expect(await b.ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/\na .*\nb .*in order.*The limit/s) })
})

test('a latecomer is turned away, and a crash or Ctrl-C gives a partial result', async () => {
  const start = run('--members', '3', '--seconds', '100')
  const [a, b, c] = ['a', 'b', 'c'].map(name => start(name))
  await c.says('messages/s')
  expect(await start('d').ended).toMatchObject({ code: 1, stderr: expect.stringContaining('a run that has begun') })
  c.child.kill('SIGKILL')
  await a.says('c dropped out')
  a.child.kill('SIGINT')
  expect(await a.ended).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/\nc .*partial: c dropped out; interrupted/s),
  })
  expect(await b.ended).toMatchObject({ code: 1, stdout: expect.stringContaining('a dropped out') })
})

test('a run with logs leaves their directory as it was', async () => {
  const dir = mkdtempSync(join(os.tmpdir(), 'tutti-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeFileSync(join(dir, 'kept'), '')
  const start = run('--members', '3', '--seconds', '0.5', '--log', dir, '--servers', '3', '--confirm', 'majority')
  const results = await Promise.all(['a', 'b', 'c'].map(name => start(name).ended))
  for (const { code, stdout, stderr } of results) expect(code, stdout + stderr).toBe(0)
  // A member that has completed no round trip in so short a run shows a dash for its latency.
  expectShown('docs/guides/measuring.md', 'lan', results[0].stdout.replace(/ -(?= )/g, ' 0'))
  expect(readdirSync(dir)).toEqual(['kept'])
})

test.each([
  [10, 0],
  [60, 1],
])('a machine that is %i percent busy gets %i warnings', async (user, warnings) => {
  const cpusAt = (user: number, idle: number) => [
    { model: '', speed: 0, times: { user, idle, nice: 0, sys: 0, irq: 0 } },
  ]
  vi.spyOn(os, 'cpus')
    .mockReturnValueOnce(cpusAt(0, 0))
    .mockReturnValueOnce(cpusAt(user, 100 - user))
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  syncBuiltinESMExports()
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
  await warnIfBusy()
  expect(write).toHaveBeenCalledTimes(warnings)
})
