// What a handler learns of its caller, and what becomes of its errors.
import { once } from 'node:events'
import type { Group, JoinOptions } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { beforeEach, describe, expect, test } from 'vitest'
import { hasRelease, importRelease } from '../../compat/release.js'
import { World } from '../../setup/world.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

let sim: World
beforeEach(() => {
  sim = new World({ seed: 7 })
})

const NEVER = () => new Promise(() => {})
const errorOf = (reply: Promise<unknown>) => sim.until(reply.catch(error => error))
const outcomeOf = (reply: Promise<unknown>) => reply.catch(error => error.code)

async function busesOf(names: string, options: JoinOptions = {}) {
  const groups: Group[] = []
  for (const name of names) groups.push(await sim.member(name, options))
  await sim.runUntil(() => groups.every(({ view }) => view.members.length === names.length))
  return { groups, buses: groups.map(group => new TopicBus(group)) }
}

/** Responds with a handler that keeps its signals. */
function signalsOf(bus: TopicBus, topic: string, handler: () => unknown = NEVER) {
  const signals: AbortSignal[] = []
  const responder = bus.respond(topic, (_, { signal }) => {
    signals.push(signal)
    return handler()
  })
  return Object.assign(signals, { responder })
}

function discountOf(order) {
  return order.customer.id
}

describe("a handler's signal", () => {
  test.each(['times out', 'aborts', 'leaves', 'crashes', 'is cut off'])('is aborted if the caller %s', async how => {
    allowWarnings('TUTTI_EXCLUDED')
    const { groups, buses } = await busesOf('abc')
    const signals = signalsOf(buses[1], 'x')
    const cancel = new AbortController()
    const timeoutMs = how === 'times out' ? 500 : Infinity
    void outcomeOf(buses[2].request('x', 0, { timeoutMs, signal: cancel.signal }))
    void outcomeOf(buses[0].request('x', 0, { timeoutMs: Infinity }))
    await sim.run(400)
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, false])
    const ways = {
      aborts: () => cancel.abort(),
      leaves: () => void groups[2].leave(),
      crashes: () => sim.crash('c'),
      'is cut off': () => sim.partition(['c']),
    }
    ways[how]?.()
    await sim.runUntil(() => signals.some(({ aborted }) => aborted))
    await sim.run(100)
    expect(signals.flatMap(({ reason }) => reason ?? [])).toMatchObject([
      { code: 'ERR_TUTTI_ABORTED', message: 'c no longer waits for the reply' },
    ])
  })

  test('is aborted if its own member was excluded', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const { groups, buses } = await busesOf('abc')
    const signals = signalsOf(buses[2], 'x')
    const reply = outcomeOf(buses[0].request('x', 0, { timeoutMs: Infinity }))
    await sim.run(300)
    const heal = sim.partition(['c'])
    expect(await sim.until(reply)).toBe('ERR_TUTTI_FATE_UNKNOWN')
    heal()
    await sim.runUntil(() => groups[0].view.members.length === 3)
    expect(signals[0].aborted).toBe(true)
  })

  test.each(['close', 'bus.close', 'leave', "the caller's bus.close"])('is not aborted by %s', async how => {
    const { groups, buses } = await busesOf('abc')
    const signals = signalsOf(buses[1], 'x', () => sim.sleep(2_000).then(() => 'done'))
    const reply = buses[0].request('x')
    await sim.run(300)
    const ways = { close: signals.responder.close, 'bus.close': () => buses[1].close(), leave: () => groups[1].leave() }
    void (ways[how] ?? (() => buses[0].close()))()
    expect(await sim.until(reply)).toBe('done')
    await sim.until(groups[0].leave())
    await sim.run(100)
    expect(signals[0].aborted).toBe(false)
  })

  test('is already aborted if the handler reads it late', async () => {
    const [a, b] = (await busesOf('ab')).buses
    const seen: boolean[] = []
    b.respond('x', (_, request) => sim.sleep(500).then(() => seen.push(request.signal.aborted)))
    await errorOf(a.request('x', 0, { timeoutMs: 300 }))
    await sim.until(a.request('x'))
    expect(seen).toEqual([true, false])
  })

  test('cancels a nested request, and nothing warns', async () => {
    const [a, b, c] = (await busesOf('abc')).buses
    b.respond('outer', (_, { signal }) => b.request('inner', 0, { signal }))
    const signals = signalsOf(c, 'inner')
    await errorOf(a.request('outer', 0, { timeoutMs: 500 }))
    await sim.run(10)
    expect([signals[0].aborted, sim.warnings]).toEqual([true, []])
  })

  test('is aborted if the caller gives up in the middle of sending the request', async () => {
    const [a, b] = (await busesOf('ab')).buses
    const signals = signalsOf(b, 'x', () => (signals.length > 1 ? NEVER() : 0))
    await sim.until(a.request('x'))
    const cancel = new AbortController()
    const replies = [0, 1].map(() => outcomeOf(a.request('x', new Uint8Array(1_500_000), { signal: cancel.signal })))
    await Promise.resolve()
    cancel.abort()
    await sim.until(Promise.all(replies))
    await sim.run(1_000)
    expect(signals.map(({ aborted }) => aborted)).toEqual([false, true])
  })

  test('does not keep a handler from sending its request on', async () => {
    const { groups, buses } = await busesOf('a')
    buses[0].respond('x', (_, request) => [request, { ...request }])
    const sent = { topic: 'x', from: groups[0].view.members[0] }
    expect(await sim.until(buses[0].request('x'))).toEqual([sent, sent])
  })
})

describe('the error of a handler', () => {
  test("has its stack in the caller's cause, even behind a long message", async () => {
    const [a, b] = (await busesOf('ab')).buses
    b.respond('bug', discountOf)
    b.respond('long', function wordy() {
      throw new Error('$& '.repeat(10_000))
    })
    expect((await errorOf(a.request('bug', {}))).cause.stack).toMatch(/^TypeError: .*\n +at .*discountOf/)
    expect((await errorOf(a.request('long'))).cause.stack).toMatch(/^Error: [$& ]{1000}\n +at .*wordy/)
    expect(sim.warnings).toEqual([])
  })

  test('keeps its name and code if its stack does not fit into a message', async () => {
    const [a, b] = (await busesOf('ab', { limits: { messageBytesMax: 200 } })).buses
    b.respond('x', () => Promise.reject(Object.assign(new RangeError('sold out'), { code: 'EMPTY' })))
    expect((await errorOf(a.request('x'))).cause).toMatchObject({ name: 'RangeError', code: 'EMPTY' })
  })

  test('is a warning at the worker if the caller has given up, at most every 10 s', async () => {
    allowWarnings('TUTTI_HANDLER_FAILED')
    const { groups, buses } = await busesOf('ab')
    groups[1].on('error', () => expect.fail('that would end a program without a listener'))
    buses[1].respond('x.*', order => sim.sleep(500).then(() => discountOf(order)))
    for (const pauseMs of [1_000, 1_000, 9_000, 1_000]) {
      await errorOf(buses[0].request('x.y', {}, { timeoutMs: 300 }))
      await sim.run(pauseMs)
    }
    expect(await warningsOf('TUTTI_HANDLER_FAILED')).toEqual([
      expect.stringMatching(
        /the handler for 'x.y' threw after its caller a had stopped waiting: TypeError.*discountOf/,
      ),
      expect.stringContaining('(such errors since the last warning: 2)'),
    ])
  })

  test.each([
    ['its reason', signal => once(signal, 'abort').then(() => signal.throwIfAborted())],
    ["Node's AbortError", signal => once(new EventTarget(), 'never', { signal })],
    ['a wrapper', signal => once(signal, 'abort').then(() => Promise.reject(new Error('', { cause: signal.reason })))],
  ])('is no warning if it is the abort of its signal: %s', async (_, wait) => {
    const { groups, buses } = await busesOf('ab')
    buses[1].respond('x', (_, { signal }) => wait(signal))
    await errorOf(buses[0].request('x', 0, { timeoutMs: 300 }))
    await sim.run(100)
    expect(groups[1].stats().requests).toMatchObject([{ running: 0 }])
    expect(await warningsOf('TUTTI_HANDLER_FAILED')).toEqual([])
  })

  const fail = () => {
    throw new Error('the getter threw')
  }
  test.each(
    [
      ['an object whose message throws', Object.defineProperty({}, 'message', { get: fail })],
      ['an error whose message throws', Object.defineProperty(new Error(), 'message', { get: fail })],
      ['an object without a prototype', Object.create(null)],
    ].map(([name, thrown]) => [name, () => Promise.reject(thrown)]),
  )('reaches its caller if it is %s', async (_, handler) => {
    const { groups, buses } = await busesOf('ab')
    const responder = buses[1].respond('x', handler)
    const errors: unknown[] = []
    groups[1].on('request', handler).on('error', ({ code }) => errors.push(code))
    groups[1].answer(handler)
    await sim.run(100)
    const calls = [buses[0].request('x'), groups[0].ask('b', ''), groups[0].call('', { electorateMin: 1 })]
    expect(await sim.until(Promise.all(calls.map(outcomeOf)))).toEqual(
      ['ANSWER', 'LISTENER', 'ANSWER'].map(code => `ERR_TUTTI_${code}`),
    )
    expect(errors).toContain('ERR_TUTTI_LISTENER')
    await sim.until(responder.close())
  })
})

test.runIf(hasRelease())(
  'members of the previous release call and respond beside current ones',
  { tags: 'slow' },
  async () => {
    const { openGroup } = await importRelease<typeof import('tutti')>('tutti')
    const released = await importRelease<typeof import('tutti/bus')>('tutti/bus')
    const current = await sim.member('new')
    await sim.add('old', {}, openGroup)
    await sim.runUntil(() => sim.groups.old?.view.members.length === 2)
    const buses = { new: new TopicBus(current), old: new released.TopicBus(sim.groups.old) }
    const { dropped } = sim.groups.old.stats()
    for (const [name, bus] of Object.entries(buses)) {
      bus.respond(`${name}.slow`, () => sim.sleep(1_000).then(() => name))
      bus.respond(`${name}.bug`, discountOf)
    }
    // Each member's first request has the same number, so a cancellation would fail that of the other one.
    const replies = [buses.new.request('old.slow', 0, { timeoutMs: 500 }), buses.old.request('new.slow')]
    expect(await sim.until(Promise.all(replies.map(outcomeOf)))).toEqual(['ERR_TUTTI_TIMEOUT', 'new'])
    for (const reply of [buses.new.request('old.bug', {}), buses.old.request('new.bug', {})].map(errorOf))
      expect(await reply).toMatchObject({ code: 'ERR_TUTTI_ANSWER', cause: { name: 'TypeError' } })
    expect([sim.groups.old.stats().dropped, sim.warnings]).toEqual([dropped, []])
  },
)
