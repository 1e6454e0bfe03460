// @module-tag slow

import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test, vi } from 'vitest'
import { freePort } from '../ports.js'
import { expectShown } from '../repo/docs/outputs.js'
import { ownGroup, runTutti } from './pipe-process.js'
import { runHere } from './run-here.js'

const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))
const ID = '1234567890123456789'

/** A member in Node.js, and a pipe that exchanges text, because `JSON.parse` would round the integers. */
async function shop(...flags: string[]) {
  const port = freePort()
  const group = await join('shop', { name: 'a', interface: '127.0.0.1', port, failureTimeoutMs: 10_000, waiting() {} })
  onTestFinished(() => group.leave())
  const where = ['--name', 'p', '--interface', '127.0.0.1', '--port', String(port)]
  const child = spawn(process.execPath, [MAIN, 'pipe', 'shop', ...where, ...flags])
  onTestFinished(() => void child.kill())
  const lines: string[] = []
  createInterface(child.stdout).on('line', line => lines.push(line))
  const next = (event: string): Promise<string> =>
    vi.waitUntil(
      () => {
        const at = lines.findIndex(line => line.startsWith(`{"event":"${event}"`))
        return at >= 0 && lines.splice(at, 1)[0]
      },
      { timeout: 30_000 },
    )
  const exchange = (line: string, event = 'result'): Promise<string> => {
    child.stdin.write(`${line}\n`)
    return next(event)
  }
  return { group, next, exchange }
}

test('a map keeps a 64-bit integer, and `if` and `previous` match whatever `get` prints', async () => {
  const { group, next, exchange } = await shop('--map', 'orders', '--watch', 'last')
  const map = await ReplicatedMap.open(group, 'orders')
  await exchange(`{"op":"set","key":"last","value":{"customer":${ID}},"ttl":"10min","ephemeral":null}`)
  expect(await next('entry')).toContain(`"value":{"customer":${ID}}`)
  await Promise.all([map.set('bigint', BigInt(ID)), map.set('float', 2 ** 60)])
  expect(map.get('last')).toEqual({ customer: { $integer: BigInt(ID) } })
  expect(map.lifetimeOf('last').ttl).toBeLessThanOrEqual(600_000)
  await exchange('{"op":"sync","timeoutMs":"30s"}')
  for (const command of ['"op":"sync"', '"op":"request","topic":"a","data":1'])
    expect(await exchange(`{${command},"timeoutMs":"6M"}`, 'error')).toContain('write 6min or 180d')

  const rounded = '{"op":"delete","key":"last","if":{"customer":1234567890123456800}}'
  expect(await exchange(rounded)).toContain('"deleted":false')
  for (const [key, json] of Object.entries({ last: `{"customer":${ID}}`, bigint: `"${ID}"`, float: `${2 ** 60}` })) {
    expect(await exchange(`{"op":"get","key":"${key}"}`)).toContain(`"value":${json}`)
    const update = `{"op":"updateMany","entries":[{"key":"${key}","previous":${json},"value":-${ID}}]}`
    expect(await exchange(update)).toContain('"updated":true')
    expect(await exchange(update)).toContain(`"entries":[{"key":"${key}","value":-${ID}}]`)
    expect(await exchange(`{"op":"delete","key":"${key}","if":-${ID}}`)).toContain('"deleted":true')
  }
  const misspelt = '{"op":"updateMany","entries":[{"key":"k","vaule":1}]}'
  expect(await exchange(misspelt, 'error')).toContain('unknown field vaule (did you mean value?)')
})

test('a large number that the pipe has printed is written back as a number, and an exact integer as such', async () => {
  const { group, next, exchange } = await shop('--map', 'jobs', '--watch', 'watched')
  const map = await ReplicatedMap.open(group, 'jobs')
  const [createdAt, seenAt, sentAt] = [123, 125, 127].map(ms => (1_798_900_000_000 + ms) * 1e6)
  const exact = (number: number) => ({ $integer: BigInt(String(number)) })
  const write = async (json: string) => {
    await exchange(`{"op":"set","key":"copy","value":${json}}`)
    await map.sync()
    return map.get('copy')
  }
  expect(await write(`${createdAt}`)).toEqual(exact(createdAt))

  await map.set('job', { createdAt, id: { $integer: BigInt(ID) } })
  await exchange('{"op":"sync"}')
  const record = `{"createdAt":${createdAt},"id":${ID}}`
  expect(await exchange('{"op":"get","key":"job"}')).toContain(record)
  expect(await write(record)).toEqual(map.get('job'))

  await map.set('watched', [-seenAt])
  await next('entry')
  await exchange('{"op":"subscribe","pattern":"times"}', 'subscribed')
  await new TopicBus(group).publish('times', sentAt)
  await next('publication')
  expect(await write(`[${-seenAt},${sentAt},${seenAt}]`)).toEqual([-seenAt, sentAt, exact(seenAt)])

  await map.set('watched', exact(createdAt))
  await next('entry')
  expect(await write(`${createdAt}`)).toEqual(exact(createdAt))
})

test('topics, transactions and the meta of a stream keep a 64-bit integer', async () => {
  const { group, next, exchange } = await shop('--transactions', 'orders', '--participant')
  await exchange('{"op":"subscribe","pattern":"ids","overflow":null}', 'subscribed')
  expect(await exchange(`{"op":"publish","topic":"ids","data":[${ID}]}`, 'publication')).toContain(`"data":[${ID}]`)

  await next('transactions')
  const prepare = await exchange(`{"op":"transaction","tx":"t","parts":{"p":${ID}}}`, 'prepare')
  expect(prepare).toContain(`"part":${ID}`)
  await exchange('{"op":"vote","tx":"t","yes":true,"reason":null}', 'commit')
  await exchange('{"op":"done","tx":"t","error":null,"heuristic":null}', 'committed')

  const meta = new Promise(resolve => group.on('stream', stream => resolve(stream.resume().meta)))
  await exchange(`{"op":"stream","stream":"s","meta":{"id":${ID}}}`, 'streaming')
  await exchange('{"op":"end","stream":"s","length":0}', 'finished')
  expect(await meta).toEqual({ id: { $integer: BigInt(ID) } })
})

test('a command with an unknown field is refused', async () => {
  const input = '{"op":"send","data":"hello","id":"1","saef":true}\n{"op":"send","data":"hello","id":"2"}\n'
  const { code, stdout } = await runTutti(['pipe', ...ownGroup()], { input })
  expect([code, stdout.match(/"event":"sent"/g)?.length]).toEqual([0, 1])
  expect(stdout.match(/unknown field saef \(did you mean safe\?\)/g)).toHaveLength(1)
})

test('--meta with an integer that would be rounded is refused', async () => {
  const { code, stderr } = await runHere('pipe', ...ownGroup(), '--meta', `{"id":${ID}}`)
  expect([code, stderr]).toEqual([2, expect.stringContaining('beyond 2^53, which would be rounded')])
})

test('the example of the manual prints what the manual shows', async () => {
  const input = '{"op":"send","data":"hello","id":"1"}\n'
  const { stdout } = await runTutti(['pipe', ...ownGroup(), '--name', 'alice'], { input })
  expectShown('docs/reference/pipe.md', 'send', stdout)
})
