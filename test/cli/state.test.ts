// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test, vi } from 'vitest'
import { temporaryDirectory } from '../compat/loopback.js'
import { freePort } from '../ports.js'
import { runTutti } from './pipe-process.js'

const port = freePort()
const where = ['--interface', '127.0.0.1', '--port', String(port)]
const state = (...args: string[]) => runTutti(['state', 'shop', ...args, ...where])

test('a witness that starts first keeps the map of a server, and tutti state shows and drops it', async () => {
  const witness = spawn(process.execPath, ['dist/src/cli/main.js', 'witness', 'shop', '--name', 'witness', ...where])
  onTestFinished(() => void witness.kill('SIGKILL'))
  const group = await join('shop', {
    name: 'a',
    interface: '127.0.0.1',
    port,
    expect: 2,
    failureTimeoutMs: 10_000,
    waiting() {},
  })
  onTestFinished(() => group.leave())
  const map = await ReplicatedMap.open(group, 'prices')
  await map.set('tea\x1b[2J', { cents: 300n })

  const { stdout } = await lock(group, 'printer', () => state())
  expect(stdout).toMatch(/^map prices +1 +(a, witness|witness, a) +- +- +1 kB$/m)
  expect(stdout).toMatch(/^printer +a +\d+ +-$/m)
  expect(await state('--drop', 'prices')).toMatchObject({ code: 1, stderr: expect.stringContaining('is open at a') })

  await group.leave()
  expect((await state('prices')).stdout).toBe("'tea\\x1B[2J' => { cents: 300n }\n")
  expect(JSON.parse((await state('map prices', '--json')).stdout)).toEqual({
    key: 'tea\x1b[2J',
    value: { cents: '300' },
  })
  expect((await state('--drop', 'prices')).stdout).toBe('dropped map prices\n')
  expect(await state('prices')).toMatchObject({ code: 2, stderr: expect.stringContaining("no map 'prices'") })

  witness.kill('SIGTERM')
  expect(await once(witness, 'exit')).toEqual([0, null])
})

test('a witness with a log votes, and gives its log to a server that has lost its disk', async () => {
  const args = ['witness', 'logged', '--log', temporaryDirectory(), ...where]
  const witness = spawn(process.execPath, ['dist/src/cli/main.js', ...args])
  onTestFinished(() => void witness.kill('SIGKILL'))
  const options = { interface: '127.0.0.1', port, expect: 2, failureTimeoutMs: 10_000, waiting() {} }
  const prices: unknown[] = []
  for (const price of [3, 4]) {
    const group = await join('logged', { ...options, log: { dir: temporaryDirectory() } })
    const map = await ReplicatedMap.open(group, 'prices')
    prices.push(map.get('tea'))
    await map.set('tea', price)
    await vi.waitUntil(() => group.view.members.every(({ voter }) => voter), 30_000)
    await group.leave()
  }
  expect(prices).toEqual([undefined, 3])
})

test('tutti state shows one holder for the spellings of a lock, and binary data as arrays', async () => {
  const group = await join('shop', { name: 'a', interface: '127.0.0.1', port, failureTimeoutMs: 10_000 })
  onTestFinished(() => group.leave())
  const map = await ReplicatedMap.open(group, 'files')
  const { buffer } = Uint8Array.of(1, 2)
  await map.set('all', [
    Buffer.of(1, 2),
    buffer,
    new DataView(buffer, 1),
    Float32Array.of(1.5),
    BigInt64Array.of(7n),
    new Date(0),
  ])
  expect(JSON.parse((await state('files', '--json')).stdout).value).toEqual([
    [1, 2],
    [1, 2],
    [2],
    [1.5],
    ['7'],
    '1970-01-01T00:00:00.000Z',
  ])

  const [{ token, stdout }] = await Promise.all([
    lock(group, 42 as never, async ({ token }) => ({ token, ...(await state('--json')) })),
    lock(group, '42', () => {}),
  ])
  expect(JSON.parse(stdout).locks).toEqual([{ name: '42', holder: 'a', token: `${token}`, waiting: ['a'] }])
})

// With the name of a map, no survey uses up the time in which a member with a vote would found the group.
test('tutti state says that a state machine is not a map', async () => {
  const group = await join('shop', { name: 'a', interface: '127.0.0.1', port, failureTimeoutMs: 10_000 })
  onTestFinished(() => group.leave())
  await group.replicate('counter', { initial: () => 0, apply: count => count + 1 })
  expect(await state('counter')).toMatchObject({ code: 2, stderr: expect.stringContaining("'counter' is not a map") })
})

test.each(['nobody prices', 'nobody'])('tutti state %s founds no group, and gives up', async args => {
  const result = await runTutti(['state', ...args.split(' '), '--timeout', '1.5', ...where])
  expect(result).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('no result from the group nobody'),
  })
})
