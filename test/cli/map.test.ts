// @module-tag slow

import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { freePort } from '../ports.js'
import { killAll, PipeProcess, runTutti } from './pipe-process.js'

afterEach(killAll)

test('a pipe writes and watches a map, and tutti state shows the lifetimes', async () => {
  const port = freePort()
  const where = ['--interface', '127.0.0.1', '--port', String(port)]
  const options = { name: 'a', interface: '127.0.0.1', port, failureTimeoutMs: 10_000, quorumMin: 1, waiting() {} }
  const group = await join('shop', options)
  onTestFinished(() => group.leave())
  const map = await ReplicatedMap.open(group, 'data')
  await map.set('api/big', 5n)
  const pipe = new PipeProcess('p', ['shop', ...where, '--map', 'data', '--watch', 'api/'])
  let calls = 0
  const call = async (command: object) => {
    const id = `${++calls}`
    pipe.command({ ...command, id })
    await pipe.until(() => pipe.events.some(event => event.id === id))
    const { n: _n, t: _t, id: _id, event: _event, ...result } = pipe.events.find(event => event.id === id)
    return result
  }
  expect(await call({ op: 'set', key: 'api/p', value: { port: 1 }, ephemeral: true, ttl: 600_000 })).toEqual({})
  expect(await call({ op: 'get', key: 'api/p' })).toEqual({
    found: true,
    value: { port: 1 },
    ttl: expect.any(Number),
    owner: 'p',
  })
  expect(await call({ op: 'add', key: 'api/p', value: 2 })).toEqual({ added: false })
  expect(await call({ op: 'increment', key: 'n', by: 2 })).toEqual({ value: 2 })
  expect(await call({ op: 'delete', key: 'n', if: 1 })).toEqual({ deleted: false })
  expect(await call({ op: 'delete', key: 'n', if: 2 })).toEqual({ deleted: true })
  expect(await call({ op: 'increment', key: 'x', ephemeral: true })).toEqual({ value: 1 })
  expect(await call({ op: 'get', key: 'x' })).toEqual({ found: true, value: 1, owner: 'p' })
  const move = {
    op: 'updateMany',
    entries: [
      { key: 'x', previous: 1 },
      { key: 'n', value: null },
    ],
  }
  expect(await call(move)).toEqual({ updated: true })
  expect(await call(move)).toEqual({ updated: false, entries: [{ key: 'x' }, { key: 'n', value: null }] })
  for (const entries of [undefined, [null], [{}], [{ key: 'n', previous: null, vaule: 1 }]])
    expect((await call({ op: 'updateMany', entries })).code).toBe('ERR_TUTTI_COMMAND')
  expect(await call({ op: 'updateMany', entries: [{ key: 'n', previous: null }] })).toEqual({ updated: true })
  expect(await call({ op: 'sync' })).toEqual({})
  expect(await call({ op: 'get', key: 'n' })).toEqual({ found: false })
  expect((await call({ op: 'set', key: 'k' })).code).toBe('ERR_TUTTI_COMMAND')
  expect((await call({ op: 'set', key: 'k', value: 1, ttl: 'soon' })).code).toBe('ERR_TUTTI_OPTION')
  await call({ op: 'set', key: 'api/short', value: null, ttl: 1 })
  await pipe.until(() => pipe.of('entry').length === 4)
  expect(pipe.of('entry').map(({ type, key, value, cause }) => [type, key, value, cause])).toEqual([
    ['set', 'api/big', '5', 'sync'],
    ['set', 'api/p', { port: 1 }, 'write'],
    ['set', 'api/short', null, 'write'],
    ['delete', 'api/short', undefined, 'expired'],
  ])
  expect((await runTutti(['state', 'shop', 'data', ...where])).stdout).toMatch(
    /^'api\/big' => 5n\n'api\/p' => \{ port: 1 \} {2}\(expires in [\d.]+ s, goes with p\)\n$/,
  )
  expect(await pipe.leave()).toBe(0)
  await expect.poll(() => [...map.keys()]).toEqual(['api/big'])
})

test('--watch needs --map', async () => {
  expect(await runTutti(['pipe', 'shop', '--watch', '--interface', '127.0.0.1'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--map'),
  })
})
