import { generateKeyPairSync } from 'node:crypto'
import type { CallHandler, Group, JoinOptions, Member, Waiting } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { decode, encode } from '../../src/services/calls/payload.js'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const ALONE = { electorateMin: 1 }

const names = (members: readonly Member[]) => members.map(({ name }) => name).join('')
const says =
  (text: string, ms = 0): CallHandler =>
  () =>
    ms === 0 ? text : sim.sleep(ms).then(() => text)
const echo: CallHandler = ({ data }) => data
const hangs: CallHandler = () => new Promise(() => {})
const throws: CallHandler = () => {
  throw new RangeError('no such fruit')
}
const outcome = (call: Promise<{ text(): string }>): Promise<string> =>
  call.then(
    reply => reply.text(),
    ({ code }) => code,
  )
const result = (call: Promise<{ text(): string }>) => sim.until(outcome(call))
const failure = (call: Promise<unknown>) =>
  sim.until(
    call.then(
      () => expect.fail('resolved'),
      error => error,
    ),
  )

/** Members a, b, c, … with these handlers. */
async function replicas(handlers: (CallHandler | null)[], options?: JoinOptions): Promise<Group[]> {
  const groups = await membersOf(sim, [...'abcde'].slice(0, handlers.length), { waiting: () => {}, ...options })
  await sim.until(Promise.all(handlers.map((handler, i) => handler && groups[i].answer(handler))))
  return groups
}

describe('a vote', () => {
  test('names dissent from before and after the majority', async () => {
    const [a] = await replicas([says('no'), says('yes', 5), says('yes', 5), says('yes', 5), says('late', 50)])
    const dissent: string[] = []
    a.on('dissent', ({ from, data }) => dissent.push(`${from.name} ${data}`))
    const reply = await sim.until(a.call('?'))
    expect([reply.text(), ...[reply.agreed, reply.disagreed, reply.missing].map(names)]).toEqual([
      'yes',
      'bcd',
      'a',
      'e',
    ])
    reply.data.fill(0)
    expect(names((await sim.until(reply.final)).disagreed)).toBe('ae')
    expect(dissent).toEqual(['a no', 'e late'])
  })

  test('has no winner in a tie', async () => {
    const [a] = await replicas([says('x'), says('y')])
    const { code, answers } = await failure(a.call('?'))
    expect([code, answers.map(({ data }) => String(data))]).toEqual(['ERR_TUTTI_NO_MAJORITY', ['x', 'y']])
  })

  test('`first` skips errors, `all` lists them, and a majority of them fails the call', { tags: 'slow' }, async () => {
    const [a] = await replicas([throws, async () => 7 as never, says('', 5)])
    expect((await sim.until(a.call('', { answer: 'first', safe: false }))).from.name).toBe('c')
    expect((await sim.until(a.call('', { answer: 'all' }))).map(({ data, error }) => error?.message ?? data)).toEqual([
      'the handler at a threw RangeError: no such fruit',
      expect.stringContaining('must return a string or a Uint8Array, not 7'),
      Buffer.alloc(0),
    ])
    expect(await failure(a.call(''))).toMatchObject({
      code: 'ERR_TUTTI_ANSWER',
      cause: { message: expect.stringContaining('fruit') },
    })
  })
})

describe('the electorate', () => {
  test('does not shrink when replicas crash', async () => {
    const [a] = await replicas([says('wrong'), says('wrong'), says('right'), hangs, hangs])
    const [vote, all] = [outcome(a.call('?')), a.call('?', { answer: 'all' })]
    await sim.run(20)
    sim.crash('d')
    sim.crash('e')
    expect(await sim.until(vote)).toBe('ERR_TUTTI_NO_MAJORITY')
    expect(await sim.until(all)).toHaveLength(3)
    expect(await result(a.call('?', { electorateMin: 5 }))).toBe('ERR_TUTTI_NO_MAJORITY')
  })

  test.each([{}, { log: { dir: 'log' } }])(
    'is complete for a joiner that answers and calls at once: %j',
    async options => {
      await replicas([says('right', 5), says('right', 5), null], options)
      const z = await sim.join('orders', { name: 'z', packetBytes: 512, ...options })
      z.on('message', () => {}).answer(says('wrong'))
      const reply = await sim.until(z.call('?'))
      expect([reply.text(), names((await sim.until(reply.final)).disagreed)]).toEqual(['right', 'z'])
    },
  )

  test('regains an excluded replica only when it has the state', async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const state = { snapshot: () => '', restore: () => sim.sleep(200) }
    const [a, , c] = await replicas([echo, echo, echo], { state })
    c.on('message', () => {})
    const heal = sim.partition(['c'])
    const cutOff = outcome(c.call('?'))
    await sim.runUntil(() => a.view.members.length === 2)
    heal()
    await sim.runUntil(() => a.view.members.length === 3)
    await sim.run(50)
    expect(names((await sim.until(a.call('?'))).electorate)).toBe('ab')
    expect(await cutOff).toBe('ERR_TUTTI_FATE_UNKNOWN')
    await sim.run(500)
    expect(names((await sim.until(c.call('?'))).electorate)).toBe('abc')
  })

  test('is separate for each channel, and ends with a signal or with the channel', { tags: 'slow' }, async () => {
    const [a, b] = await replicas([null, null])
    const stop = new AbortController()
    const handler = vi.fn(hangs)
    await sim.until(b.channel('x').answer(echo))
    expect(await result(a.call('?'))).toBe('ERR_TUTTI_NO_LISTENER')
    await sim.until(b.answer(handler, { signal: stop.signal }))
    const hung = outcome(a.call('?', { answer: 'first' }))
    expect(await result(a.channel('x').call('hi', ALONE))).toBe('hi')
    stop.abort()
    b.channel('x').close()
    expect(await sim.until(hung)).toBe('ERR_TUTTI_FATE_UNKNOWN')
    expect(handler.mock.calls[0][0].signal.aborted).toBe(true)
    await sim.run(20)
    expect(await result(a.channel('x').call('?'))).toBe('ERR_TUTTI_NO_LISTENER')
  })

  test('can count on a replica that leaves gracefully', async () => {
    const [a, b] = await replicas([null, says('bye', 100)])
    const call = outcome(a.call('?', ALONE))
    await sim.run(10)
    await sim.until(b.leave())
    expect(await sim.until(call)).toBe('bye')
  })
})

describe('a handler', () => {
  test.each(['listener', 'loop', 'channel', 'replica'])(
    'sees the state at the place of its request: %s',
    async kind => {
      const changes: (() => unknown)[] = []
      const groups = await replicas([null, null], { order: 'total' })
      const messengers = groups.map(group => (kind === 'channel' ? group.channel('x') : group))
      for (const [i, messenger] of messengers.entries()) {
        let count = 0
        const replica = await sim.until(groups[i].replicate('n', { initial: () => 0, apply: (n: number) => n + 1 }))
        const read = async () => {
          for await (const { type } of messenger) if (type === 'message') await sim.sleep(3).then(() => count++)
        }
        if (kind === 'loop') read()
        else messenger.on('message', () => count++)
        changes.push(() => (kind === 'replica' ? replica.send(1) : messenger.offer('+')))
        await sim.until(messenger.answer(() => String(count + replica.state)))
      }
      const calls = [1, 2, 3, 4].map(() => {
        changes[0]()
        return outcome(messengers[0].call('?'))
      })
      expect(await sim.until(Promise.all(calls))).toEqual(['1', '2', '3', '4'])
    },
  )

  test('runs one request at a time', async () => {
    let count = 0
    const [a] = await replicas([
      async () => {
        const before = count
        await sim.sleep(5)
        count = before + 1
        return String(count)
      },
    ])
    expect(await sim.until(Promise.all([a.call('', ALONE), a.call('', ALONE)].map(outcome)))).toEqual(['1', '2'])
  })

  test('cannot call its own channel, even through another member', async () => {
    const [a, b] = await replicas([null, null])
    a.answer(async request => {
      await sim.sleep(1)
      return outcome((request.text() === 'direct' ? a : a.channel('x')).call(request.data, ALONE))
    })
    await sim.until(
      b.channel('x').answer(request => (request.text() === 'cycle' ? outcome(b.call('', ALONE)) : 'fine')),
    )
    const calls = ['direct', 'cycle', 'chain'].map(text => outcome(a.call(text, ALONE)))
    expect(await sim.until(Promise.all(calls))).toEqual(['ERR_TUTTI_NESTED', 'ERR_TUTTI_NESTED', 'fine'])
  })

  test('that waits for the loop that has called it is an error', async () => {
    const [a] = await replicas([echo])
    const read = async () => {
      for await (const _ of a) return await outcome(a.call('?', ALONE))
    }
    expect(await sim.until(read())).toBe('ERR_TUTTI_UNREAD')
  })

  test('that hangs neither stops the others nor fills the memory', { tags: 'slow' }, async () => {
    const logger = { warn: vi.fn(), info() {}, debug() {}, error() {} }
    const [a] = await replicas([echo, echo, hangs], { logger } as JoinOptions)
    const oldest = await sim.until(a.call('?'))
    for (let i = 0; i < 11; i++) await sim.until(Promise.all(Array.from({ length: 1_000 }, () => a.call('?'))))
    expect((await sim.until(a.call('?', { answer: 'all' })))[2].error?.code).toBe('ERR_TUTTI_OVERFLOW')
    expect(logger.warn.mock.calls.filter(([{ code }]) => code === 'TUTTI_CALLS_REFUSED')).toHaveLength(1)
    sim.crash('c')
    expect(names((await sim.until(oldest.final)).missing)).toBe('c')
  })
})

describe('a call', () => {
  test('reports who has not answered, and ends with its signal', async () => {
    const [a] = await replicas([echo, hangs])
    const waits: Waiting[] = []
    const stop = new AbortController()
    const call = outcome(a.on('waiting', waiting => waits.push(waiting)).call('?', { signal: stop.signal }))
    await sim.run(3_000)
    expect(waits).toMatchObject([{ call: 'call', reason: 'unanswered', members: ['b'] }])
    stop.abort()
    expect(await call).toBe('ERR_TUTTI_ABORTED')
  })

  test('waits in a bounded queue, and ends when its member leaves', { tags: 'slow' }, async () => {
    const [a] = await replicas([null, hangs], { limits: { waitingSendsMax: 2 } })
    const calls = Array.from({ length: 259 }, () => outcome(a.call('?', ALONE)))
    await sim.until(a.leave())
    expect((await Promise.all(calls)).slice(255)).toEqual(
      ['FATE_UNKNOWN', 'LEFT', 'LEFT', 'OVERFLOW'].map(code => `ERR_TUTTI_${code}`),
    )
  })

  test('refuses bad arguments and sizes', async () => {
    const [a] = await replicas([request => 'x'.repeat(Number(request.text()))], { limits: { messageBytesMax: 2_000 } })
    const options = [
      null,
      { answer: 'most' },
      { electorateMin: 0 },
      { answer: 'all', electorateMin: 3 },
      { safe: 1 },
      { signal: 1 },
      { x: 1 },
    ]
    for (const bad of options) expect(await outcome(a.call('1', bad as never))).toBe('ERR_TUTTI_OPTION')
    expect(await outcome(a.call(1 as never))).toBe('ERR_TUTTI_OPTION')
    await expect(a.answer(echo)).rejects.toThrow('a handler already')
    await expect(a.answer('x' as never)).rejects.toThrow('must be a function')
    expect(await outcome(a.call('x'.repeat(2_000)))).toBe('ERR_TUTTI_MESSAGE_SIZE')
    expect((await failure(a.call('2000', ALONE))).message).toContain('ERR_TUTTI_MESSAGE_SIZE')
    expect(await result(a.call('1973', ALONE))).toHaveLength(1_973)
  })
})

test('a Byzantine group refuses calls and handlers', async () => {
  const keys = [...'abcd'].map(name => ({ name, ...generateKeyPairSync('ec', { namedCurve: 'P-256' }) }))
  const members = Object.fromEntries(keys.map(({ name, publicKey }) => [name, publicKey]))
  const [a] = await Promise.all(
    keys.map(({ name, privateKey: key }) => sim.join('ledger', { name, byzantine: { key, members } })),
  )
  expect(await outcome(a.call('?'))).toBe('ERR_TUTTI_UNSUPPORTED')
  await expect(a.channel('x').answer(echo)).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
})

test('a group that makes no calls sends nothing for them', async () => {
  const groups = await replicas([null, null, null])
  await sim.run(500)
  expect(groups.map(group => group.stats().messagesOut)).toEqual([0, 0, 0])
})

test.each([
  ['0a080a04070000001001', { handlers: { channels: [7], number: 1 } }],
  ['1200', { census: {} }],
  ['1a1109000000000000f03f15070000001a013f', { request: { id: 1, channel: 7, data: Buffer.from('?') } }],
  ['220e09000000000000f03f10011a0121', { answer: { id: 1, status: 1, data: Buffer.from('!') } }],
])('the payload %s keeps its encoding, and has no kind when truncated', (hex, payload) => {
  expect(Buffer.from(encode(payload)).toString('hex')).toBe(hex)
  expect(decode(Buffer.from(hex, 'hex'))).toMatchObject(payload)
  expect(decode(Buffer.from(hex.slice(0, -2), 'hex'))).toEqual({})
})

test('a lone replica is no majority, unless electorateMin says so', async () => {
  const [a] = await replicas([null, says('25')])
  const remedy = expect.stringContaining('Start more replicas, or pass electorateMin: 1')
  expect(await failure(a.call('?'))).toMatchObject({ code: 'ERR_TUTTI_NO_MAJORITY', message: remedy })
  expect(await result(a.call('?', ALONE))).toBe('25')
})
