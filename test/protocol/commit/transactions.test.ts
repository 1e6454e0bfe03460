import { pino } from 'pino'
import type { JoinOptions } from 'tutti'
import { type Participant, type TransactionsOptions, transactions } from 'tutti/transactions'
import { expect, test } from 'vitest'
import { PROTOCOLS } from '../../../src/protocol/commit/decision.js'
import { Simulation } from '../../setup/any-hosts.js'

interface Part {
  readonly ms?: number
  readonly error?: unknown
}

/** Members a, b and c. `log` has the handlers that have finished at b. */
async function shop(options: TransactionsOptions = {}, join: JoinOptions = {}, sim = new Simulation()) {
  const log: string[] = []
  const open = async (name: string) => {
    const note = (text: string) => name === 'b' && log.push(text)
    const participant: Participant<Part> = {
      async prepare({ ms, error }, tx) {
        if (ms) await sim.sleep(ms)
        if (error) throw error
        note(tx.signal.aborted ? 'prepare, signalled' : 'prepare')
      },
      commit: () => note('commit'),
      abort: () => note('abort'),
    }
    const group = await sim.join('shop', { name, waiting() {}, ...join })
    return { group, participant, orders: await sim.until(transactions(group, 'orders', participant, options)) }
  }
  const [a, b, c] = [await open('a'), await open('b'), await open('c')]
  const failure = (promise: Promise<unknown>) =>
    sim.until(
      promise.then(
        () => 'resolved',
        error => error,
      ),
      5_000,
    )
  return { sim, log, a, b, c, open, failure }
}

test.each(PROTOCOLS)('%s: commits, or tells who refused, cancelled or left (T7)', { tags: 'slow' }, async protocol => {
  const { sim, log, a, b, failure } = await shop({ protocol })
  const { id, token } = await sim.until(a.orders.transaction({ a: {}, b: {}, c: {} }))
  expect(await sim.until(b.orders.outcome(id))).toBe('committed')
  expect((await sim.until(a.orders.transaction({ a: {} }))).token).toBeGreaterThan(token)

  const code = 'ERR_TUTTI_TRANSACTION'
  const refused = await failure(a.orders.transaction({ b: {}, c: { ms: 20, error: 'sold out' } }))
  expect(refused).toMatchObject({ code, reason: 'refused', by: 'c', cause: { message: 'sold out' } })
  expect(await sim.until(b.orders.outcome(refused.id))).toBe('aborted')

  const cancel = new AbortController()
  const cancelled = a.orders.transaction({ c: { ms: 50 } }, { signal: cancel.signal })
  cancel.abort()
  expect(await failure(cancelled)).toMatchObject({ code, name: 'AbortError', reason: 'cancelled', by: 'a' })

  sim.at(sim.nowMs + 100, () => sim.crash('c'))
  expect(await failure(a.orders.transaction({ c: { ms: 9_000 } }))).toMatchObject({ code, reason: 'left', by: 'c' })
  expect(log).toEqual(['prepare', 'commit', 'prepare', 'abort'])
  expect(a.orders.pending()).toMatchObject([{ status: 'aborted', waitsFor: ['c'] }])
  expect(await sim.until(a.orders.forget('c'))).toBe(1)
  expect(a.orders.pending()).toEqual([])
})

test('abort waits for a running prepare (T10), but not beyond its limit (T11)', async () => {
  const { sim, log, a, failure } = await shop({ prepareMsMax: 100 })
  await failure(a.orders.transaction({ a: { error: { toString: 1 } }, b: { ms: 50 } }))
  await sim.run(80)
  expect(log.splice(0)).toEqual(['prepare, signalled', 'abort'])
  expect((await failure(a.orders.transaction({ b: { ms: 200 } }))).message).toContain('more than 100 ms')
  await sim.run(150)
  expect(log).toEqual(['abort', 'prepare, signalled', 'abort'])
})

test('a commit that throws is reported once, and repeated until it succeeds', { tags: 'slow' }, async () => {
  const { sim, a, b } = await shop()
  const errors: string[] = []
  let attempts = 0
  b.group.on('error', ({ message }) => errors.push(message))
  b.participant.commit = () => ++attempts < 3 && Promise.reject(new Error('disk full'))
  await sim.until(a.orders.transaction({ b: {} }))
  await sim.runUntil(() => a.orders.pending().length === 0)
  expect([attempts, errors]).toEqual([3, [expect.stringMatching(/commit of .* threw.*disk full/)]])
})

test('bad input gets a clear error and runs no handler, and large parts are not batched beyond the limit', {
  tags: 'slow',
}, async () => {
  const { sim, log, a, failure } = await shop({}, { limits: { messageBytesMax: 2_048 } })
  const open = (...args: unknown[]) => Reflect.apply(transactions, null, args)
  for (const call of [
    ...[null, {}, [1], 'b', new Map([['b', 1]]), { b() {} }].map(parts => () => a.orders.transaction(parts as never)),
    ...[null, { protocol: '2pc' }, { prepareMsMax: 0 }, { timeout: 1 }, { signal: 1 }].map(
      options => () => open(a.group, 'x', null, options),
    ),
    ...['', 7, 'orders', 'x'.repeat(300)].map(name => () => open(a.group, name)),
    () => open({}, 'x'),
    () => open(a.group, 'x', { prepare() {} }),
    () => a.orders.outcome(7 as never),
    () => a.orders.waitFor('b' as never),
    () => a.orders.forget('b'),
  ])
    expect(await failure(call())).toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  expect(await failure(a.orders.transaction({ b: {}, nobody: {} }))).toMatchObject({
    code: 'ERR_TUTTI_NOT_MEMBER',
    message: expect.stringContaining('nobody'),
  })
  expect((await failure(a.orders.transaction({ b: 'x'.repeat(2_048) }))).code).toBe('ERR_TUTTI_MESSAGE_SIZE')
  expect((await failure(a.orders.transaction({ b: {} }, { signal: AbortSignal.abort() }))).name).toBe('AbortError')
  expect((await failure(a.orders.outcome('nothing'))).code).toBe('ERR_TUTTI_FATE_UNKNOWN')
  expect([log, a.orders.pending()]).toEqual([[], []])
  const results = await sim.until(
    Promise.all(Array.from({ length: 150 }, (_, i) => a.orders.transaction({ b: 'x'.repeat(12 * i) }))),
  )
  expect(new Set(results.map(({ id }) => id)).size).toBe(150)
})

test('a blocked transaction names its coordinator until an operator forgets that', { tags: 'slow' }, async () => {
  const { sim, log, a, b, c } = await shop({ protocol: 'two-phase' })
  const events: string[] = []
  b.group.on('blocked', (reason, names) => events.push(`blocked ${reason} ${names}`))
  b.group.on('waiting', ({ reason, members }) => events.push(`waiting ${reason} ${members}`))
  b.group.on('unblocked', reason => events.push(`unblocked ${reason}`))
  void a.orders.transaction({ a: { ms: 9_000 }, b: {}, c: {} })
  await sim.run(20)
  sim.crash('a')
  await sim.run(3_000)
  expect(c.orders.pending()).toMatchObject([{ status: 'in-doubt', caller: 'a', waitsFor: ['a'] }])
  await sim.until(c.orders.forget('a'))
  await sim.run(300)
  expect(events).toEqual(['blocked commit a', 'waiting commit a', 'unblocked commit'])
  expect([log, c.orders.pending()]).toEqual([['prepare', 'abort'], []])
})

test.each(['close', 'leave'])('%s finishes the running transactions first', { tags: 'slow' }, async how => {
  const { sim, log, a, b, failure } = await shop()
  const running = failure(b.orders.transaction({ b: {}, c: { ms: 100 } }))
  await sim.until(how === 'close' ? b.orders.close() : b.group.leave())
  expect([await running, log]).toEqual(['resolved', ['prepare', 'commit']])
  expect((await failure(b.orders.transaction({ a: {} }))).code).toBe('ERR_TUTTI_LEFT')
  expect((await failure(a.orders.transaction({ b: {} }))).code).toBe('ERR_TUTTI_NOT_MEMBER')
  expect([a.orders.participants, a.orders.pending()]).toEqual([['a', 'c'], []])
})

test('a witness keeps the outcomes, and what `recover` lists is resolved or reported', { tags: 'slow' }, async () => {
  const { sim, log, a, b, c, failure } = await shop()
  await sim.join('shop', { name: 'witness', witness: true })
  const { id } = await failure(a.orders.transaction({ b: { error: 'no' } }))
  await sim.run(100)
  for (const { orders } of [a, b, c]) await sim.until(orders.close())
  const errors: unknown[] = []
  b.group.on('error', ({ code, cause }) => errors.push(code, cause))
  await sim.until(transactions(b.group, 'orders', { ...b.participant, recover: () => [id, 'stray'] }))
  expect([log, errors]).toEqual([
    ['abort', 'abort'],
    ['ERR_TUTTI_FATE_UNKNOWN', ['stray']],
  ])
})

test('a Byzantine group refuses transactions', { tags: 'slow' }, async () => {
  const sim = new Simulation()
  const members = { a: 'a', b: 'b', c: 'c', d: 'd' }
  const [group] = await Promise.all(
    [...'abc'].map(name => sim.join('shop', { name, byzantine: { key: name, members } })),
  )
  await expect(transactions(group, 'orders')).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
})

test('a checkpoint covers a table that no member has open', { tags: 'slow' }, async () => {
  const warnings: string[] = []
  const logger = pino({ level: 'warn' }, { write: line => warnings.push(line) })
  const { sim, a, b, c } = await shop({}, { log: { dir: 'log' }, logger })
  const { id } = await sim.until(a.orders.transaction({ b: {} }))
  for (const { orders } of [a, b, c]) await sim.until(orders.close())
  await sim.until(a.group.checkpoint())
  const reopened = await sim.until(transactions(a.group, 'orders'))
  expect([await sim.until(reopened.outcome(id)), warnings]).toEqual(['committed', []])
})
