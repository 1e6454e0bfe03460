// @module-tag slow

import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { killExamples } from '../system/examples/example.js'
import { allowWarnings } from '../warnings/warnings.js'
import { killAll, ownGroup, PipeProcess, runTutti } from './pipe-process.js'
import { runHere } from './run-here.js'
import { Servers } from './servers.js'

afterEach(() => {
  killExamples()
  killAll()
})

async function served(...flags: string[]) {
  const servers = new Servers(...flags)
  await servers.start()
  const tutti = (command: string, ...args: string[]) => runTutti([command, 'orders', ...args, ...servers.network])
  const pipe = new PipeProcess('p', ['orders', '--client', ...servers.network])
  async function publish(topic: string, values: readonly unknown[]): Promise<void> {
    const count = pipe.of('published').length + values.length
    for (const data of values) pipe.command({ op: 'publish', topic, data, durable: true })
    await pipe.until(() => pipe.of('published').length === count)
  }
  return { servers, tutti, pipe, publish }
}

test('tutti sub and the pipe resume at a cursor, and refuse a foreign one', async () => {
  const { tutti, pipe, publish } = await served()
  await publish('n.a', [1, 2, 3])
  const { stdout } = await tutti('sub', 'n.*', '--from', '1h', '--count', '1', '--json')
  const { cursor, data } = JSON.parse(stdout)
  expect(data).toBe(1)
  const rest = await tutti('sub', 'n.*', '--from', cursor, '--count', '2')
  expect(rest).toMatchObject({ code: 0, stdout: 'n.a 2\nn.a 3\n' })
  const foreign = await tutti('sub', 'n.*', '--from', '1-0badf00d')
  expect(foreign).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('(ERR_TUTTI_CURSOR)') })

  pipe.command({ op: 'subscribe', pattern: 'n.*', from: null, id: 'null' })
  expect(await pipe.first('error')).toMatchObject({ id: 'null', code: 'ERR_TUTTI_OPTION' })
  pipe.command({ op: 'subscribe', pattern: 'n.*', from: '1-0badf00d' })
  await pipe.until(() => pipe.of('error').length === 2)
  expect(pipe.of('error')[1]).toMatchObject({ pattern: 'n.*', code: 'ERR_TUTTI_CURSOR' })
  pipe.command({ op: 'subscribe', pattern: 'n.*', from: cursor })
  await pipe.until(() => pipe.of('publication').length === 2)
  expect(pipe.of('publication')).toMatchObject([2, 3].map(data => ({ data, cursor: expect.any(String) })))

  expect((await tutti('top')).stdout).toMatch(/^ +p +bus +n\.\* +0$/m)
  pipe.command({ op: 'unsubscribe', pattern: 'n.*' })
  expect(await pipe.first('unsubscribed')).toMatchObject({ cursor: expect.any(String) })
})

test('tutti serve keeps as much as it is told to, and a backup can leave that out', async () => {
  allowWarnings('TUTTI_HISTORY_SHORT')
  const { servers, tutti, pipe, publish } = await served('--keep-bytes', '40MiB', '--keep-ms', '2d')
  await publish('first', [1])
  const { cursor } = JSON.parse((await tutti('sub', '>', '--from', 'start', '--count', '1', '--json')).stdout)
  for (let i = 0; i < 12; i++) await publish('bulk', Array(10).fill('x'.repeat(1_000_000)))
  const expired = await tutti('sub', '>', '--from', cursor, '--count', '1', '--json')
  expect([expired.code, expired.stderr]).toEqual([1, expect.stringMatching(/do not reach back.*ERR_TUTTI_CURSOR/)])

  const file = join(servers.dir, 'backup')
  pipe.endInput()
  await servers.stop('SIGTERM')
  const dir = join(servers.dir, 'data', 'a')
  expect((await runHere('log', dir)).stdout).toMatch(/^older messages in kept\/: \d+ files?, [\d.]+ MB$/m)
  const { segments, kept } = JSON.parse((await runHere('log', dir, '--json')).stdout)
  expect(kept.bytes).toBeLessThanOrEqual(40 * 2 ** 20)
  expect(await runHere('backup', '--log', dir, file, '--no-history')).toMatchObject({ code: 0 })
  const segmentBytes = segments.reduce((sum: number, { bytes }: { bytes: number }) => sum + bytes, 0)
  expect(statSync(file).size).toBeLessThan(segmentBytes + 100_000)
  expect(await runHere('log', dir, '--adopt')).toMatchObject({ code: 0 })
  expect(await runHere('restore', file, dir)).toMatchObject({ code: 0 })
})

test('tutti sub --from refuses a group without logs, and a Byzantine group', async () => {
  allowWarnings('TUTTI_BYZANTINE_MISMATCH', 'TUTTI_DEGRADED')
  const dir = mkdtempSync(join(tmpdir(), 'tutti-keys-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  await runHere('key', 'a', 'b', 'c', 'd', '--dir', dir)
  const [plain, byzantine] = [ownGroup(), ownGroup()]
  await new PipeProcess('a', plain).first('view')
  const keys = (name: string) => ['--key', join(dir, `${name}.key`), '--members', dir, '--first-start']
  const members = ['a', 'b', 'c'].map(name => new PipeProcess(name, [...byzantine, ...keys(name)]))
  await Promise.all(members.map(member => member.first('ready')))
  for (const [[group, ...network], problem] of [
    [plain, 'needs logs'],
    [byzantine, 'is a Byzantine group'],
  ] as const) {
    const ended = await runTutti(['sub', group, 'x', '--from', 'start', ...network])
    expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining(problem) })
  }
})
