// @module-tag slow

import { Writable } from 'node:stream'
import { join } from 'tutti'
import { afterEach, expect, test } from 'vitest'
import { killAll, ownGroup, PipeProcess, runTutti } from './pipe-process.js'

afterEach(killAll)

async function pair(): Promise<[PipeProcess, PipeProcess]> {
  const group = [...ownGroup(), '--expect', '2']
  const [a, b] = [new PipeProcess('a', group), new PipeProcess('b', [...group, '--streams'])]
  await Promise.all([a.first('view'), b.first('view')])
  return [a, b]
}

test('a pipe writes streams, and reads them if it has opted in', async () => {
  const [a, b] = await pair()
  a.command({ op: 'stream', stream: 's', meta: { name: 'notes' } })
  a.command({ op: 'write', stream: 's', data: 'grüß ', id: 'first' })
  a.command({ op: 'write', stream: 's', data: { base64: '/w==' } })
  a.command({ op: 'end', stream: 's', length: 8, id: 'last' })
  expect(await a.first('finished')).toMatchObject({
    id: 'last',
    stream: 's',
    receivers: [{ name: 'b', state: 'done' }],
  })
  expect(a.of('written')[0]).toMatchObject({ id: 'first', stream: 's' })
  expect(await b.first('ended')).toMatchObject({ stream: 1, length: 8 })
  expect(b.of('stream')).toMatchObject([{ stream: 1, from: 'a', meta: { name: 'notes' } }])
  const chunks = b.of('chunk').map(({ data }) => (data.base64 ? Buffer.from(data.base64, 'base64') : Buffer.from(data)))
  expect(Buffer.concat(chunks)).toEqual(Buffer.from([...Buffer.from('grüß '), 255]))

  b.command({ op: 'stream', stream: 's' })
  b.command({ op: 'end', stream: 's', length: 0 })
  expect(await b.first('finished')).toMatchObject({ receivers: [{ name: 'a', state: 'discarded' }] })

  // A refused write must not leave a hole in a stream that then ends normally.
  a.command({ op: 'stream', stream: 's' })
  await b.until(() => b.of('stream').length === 2)
  a.command({ op: 'write', stream: 's', data: { base64: '!' }, id: 'bad data' })
  a.command({ op: 'end', stream: 's', length: 1, id: 'hole' })
  expect(await b.first('truncated')).toMatchObject({ stream: 2, code: 'ERR_TUTTI_STREAM' })

  a.command({ op: 'stream', stream: 't' })
  a.command({ op: 'stream', stream: 't', id: 'twice' })
  a.command({ op: 'stream', stream: 'u', meta: 'name', id: 'bad meta' })
  a.command({ op: 'write', stream: 'u', data: '', id: 'unknown' })
  a.command({ op: 'discard', stream: 1, id: 'unread' })
  await b.until(() => b.of('stream').length === 3)
  a.command({ op: 'destroy', stream: 't', error: 'no more' })
  await b.until(() => b.of('truncated').length === 2)
  expect(b.of('truncated')[1].message).toBe('a has aborted its stream: no more')
  await a.first('destroyed')
  expect(Object.fromEntries(a.of('error').map(({ id, code }) => [id, code]))).toEqual({
    'bad data': 'ERR_TUTTI_COMMAND',
    hole: 'ERR_TUTTI_COMMAND',
    twice: 'ERR_TUTTI_COMMAND',
    'bad meta': 'ERR_TUTTI_OPTION',
    unknown: 'ERR_TUTTI_COMMAND',
    unread: 'ERR_TUTTI_COMMAND',
  })
  a.command({ op: 'stream', stream: 'unended' })
  expect([await a.leave(), await b.leave()]).toEqual([0, 0])
})

test('a program that does not read holds the writer up, and can discard the stream', async () => {
  const [a, b] = await pair()
  const data = 'x'.repeat(1_000_000)
  a.command({ op: 'stream', stream: 's' })
  await b.first('stream')
  b.pause()
  for (let i = 0; i < 10; i++) a.command({ op: 'write', stream: 's', data })
  a.command({ op: 'end', stream: 's', length: 10 * data.length })
  expect(await a.first('waiting')).toMatchObject({ reason: 'window', members: ['b'] })
  expect(a.of('written').length).toBeLessThan(6)
  b.command({ op: 'discard', stream: 1, error: 'too large' })
  expect(await a.first('error')).toMatchObject({
    code: 'ERR_TUTTI_STREAM',
    message: expect.stringContaining('b has failed (too large)'),
  })
})

test.concurrent.for([
  ['waits for a slow reader', 'finished', 0],
  ['gives up on a reader that reads nothing', 'error', 1],
] as const)('after the end of its input, a pipe %s', async ([, event, code], { onTestFinished }) => {
  const where = ownGroup()
  const b = await join(where[0], { interface: '127.0.0.1', port: Number(where.at(-1)), failureTimeoutMs: 3_000 })
  onTestFinished(() => b.leave())
  b.on('stream', stream => {
    stream.on('error', () => {})
    if (event === 'finished')
      stream.pipe(new Writable({ highWaterMark: 1, write: (_, __, done) => setTimeout(done, 400) }))
  })
  // Less than a quarter of the window, after which a reader reports in any case.
  const data = 'x'.repeat(500_000)
  const input = [{ op: 'stream' }, { op: 'write', data }, { op: 'end', length: data.length }]
    .map(command => `${JSON.stringify({ ...command, stream: 's' })}\n`)
    .join('')
  expect(await runTutti(['pipe', ...where, '--expect', '2'], { input })).toMatchObject({
    code,
    stdout: expect.stringContaining(`"event":"${event}"`),
  })
})
