import { Console } from 'node:console'
import { PassThrough } from 'node:stream'
import { text as textOf } from 'node:stream/consumers'
import pino from 'pino'
import { expect, test, vi } from 'vitest'
import { adaptLogger } from '../../src/runtime/logger.js'
import { Simulation } from '../setup/any-hosts.js'

test("a console logs views and waits, and another member's name stays text", async () => {
  const output = new PassThrough()
  const sim = new Simulation()
  const group = await sim.join('orders', { name: 'a', logger: new Console(output), failureTimeoutMs: 10_000 })
  await sim.join('orders', { name: 'b\x1b[2J' })
  sim.crash('b\x1b[2J', { isSilent: true })
  group.send('hello', { safe: true }).catch(() => {})
  await sim.run(5_000)
  const text = await textOf(output.end())
  expect(text).toMatch(/members: 2,[^}]+} view\n/)
  expect(text).toMatch(/} send waits.*b\[2J/)
  expect(text).not.toContain('\x1b')
})

test('a logged view says who has left, and why', async () => {
  const logger = { info: vi.fn(), warn: vi.fn() }
  const sim = new Simulation()
  await sim.join('orders', { name: 'a', logger })
  const b = await sim.join('orders', { name: 'b' })
  await sim.join('orders', { name: 'c' })
  await sim.until(b.leave())
  sim.crash('c')
  await sim.run(2_000)
  const views = logger.info.mock.calls.filter(([, text]) => text === 'view').map(([fields]) => fields)
  expect(views.flatMap(({ left }) => left)).toEqual([
    { name: 'b', reason: 'graceful' },
    { name: 'c', reason: 'excluded' },
  ])
})

/** The members by which a logger of winston differs from others. Its methods take the message first. */
const winstonLike = () => ({ transports: [], log: vi.fn(), info: vi.fn(), warn: vi.fn() })

test('a logger of winston gets the text of each message first, and then its fields', async () => {
  const logger = winstonLike()
  await new Simulation().join('orders ', { name: 'a', logger })
  expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining('a space at one end'), { code: 'TUTTI_GROUP_NAME' })
  expect(logger.info).toHaveBeenCalledWith('view', expect.objectContaining({ names: ['a'] }))
})

test('a logger of winston gets the text of an error, and a text without fields', () => {
  const logger = winstonLike()
  const error = Object.assign(new Error('no route'), { code: 'ENETUNREACH' })
  adaptLogger(logger).warn(error)
  adaptLogger(logger).warn('text')
  expect(logger.warn.mock.calls).toEqual([['no route', { code: 'ENETUNREACH', stack: error.stack }], ['text']])
})

test('pino and plain objects get the fields first', () => {
  const output = new PassThrough()
  const plain = { log: vi.fn(), info: vi.fn(), warn: vi.fn() }
  for (const logger of [pino(output), plain]) adaptLogger(logger).warn({ code: 'CODE' }, 'text')
  expect(JSON.parse(output.read())).toMatchObject({ code: 'CODE', msg: 'text' })
  expect(plain.warn.mock.calls).toEqual([[{ code: 'CODE' }, 'text']])
})
