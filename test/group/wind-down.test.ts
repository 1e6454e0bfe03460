import { once } from 'node:events'
import { finished } from 'node:stream/promises'
import type { Group } from 'tutti'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runCoordinator } from 'tutti/run-once'
import { shards } from 'tutti/shards'
import { transactions } from 'tutti/transactions'
import { describe, expect, test } from 'vitest'
import type { Site } from '../contract/site.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'
import { ALL_FORMS, codeOf, loop, never, READERS, range, type Shop, shop, tierOf } from './shop.js'

/** Simulated time in which a member leaves if it waits for nothing. */
const AT_ONCE_MS = 100
const dropped = async (pattern: RegExp) =>
  (await warningsOf('TUTTI_MESSAGES_DROPPED')).flatMap(text => text.match(pattern)?.[1] ?? [])
const unhandled = () => dropped(/leaving with (.*?)\. /)
const failures = () => dropped(/began to leave: (.*)/)
const wrap = (cause: unknown) => Promise.reject(new Error('no invoice', { cause }))

describe.each(Object.entries(READERS))('a reader of %s', (subject, read) => {
  for (const form of ALL_FORMS)
    test(`handles its backlog before the member leaves, and can write meanwhile (${form})`, tierOf(form), async () => {
      const site = await shop(form)
      const { sim, feed, leave } = site
      const [atA, atB] = await sim.each(group => ReplicatedMap.open(group, 'handled'))
      await feed(20, await read(site, () => sim.sleep(70).then(() => atB.set(`${atB.size}`, true))))
      expect(atA.size).toBeLessThan(5)
      await sim.until(leave())
      await sim.run(50)
      expect(atA.size).toBe(20)
    })

  test('finishes its only message', async () => {
    const site = await shop()
    let handled = 0
    const send = await read(site, () => site.sim.sleep(500).then(() => handled++))
    await site.sim.run(11_000)
    await site.feed(1, send)
    expect(await site.sim.until(site.leave())).toBeLessThan(500 + AT_ONCE_MS)
    expect(handled).toBe(1)
  })

  test('handles the messages that arrive while the member leaves', async () => {
    const site = await shop()
    const counts = { begun: 0, handled: 0 }
    const send = await read(site, async () => {
      counts.begun++
      await site.sim.sleep(30).then(() => counts.handled++)
    })
    await site.sim.run(200)
    for (const i of range(10)) void send(i)
    const atEnd = await site.sim.until(site.leave().then(() => ({ ...counts })))
    await site.sim.run(1_000)
    expect(counts.handled).toBeGreaterThan(1)
    expect(atEnd).toEqual(counts)
  })

  test('is reported if the messages that arrive while the member leaves take more than 5 s', async () => {
    const site = await shop()
    const send = await read(site, () => site.sim.sleep(900))
    await site.sim.run(200)
    for (const i of range(10)) void send(i)
    expect(await site.sim.until(site.leave())).toBeCloseTo(5_000, -2)
    expect(await unhandled()).toEqual([`${subject.includes('callback') ? 5 : 4} unhandled messages of ${subject}`])
  })

  test('is given up after 1 s without progress, with a warning', async () => {
    const site = await shop()
    await site.feed(7, await read(site, never))
    expect(await site.sim.until(site.leave())).toBeCloseTo(1_040, -2)
    expect(await unhandled()).toEqual([`${subject.includes('callback') ? 7 : 6} unhandled messages of ${subject}`])
  })

  test.each([1, 3])('can await `leave` at the last of %i messages without a delay', async count => {
    const site = await shop()
    let taken = 0
    let left!: Promise<number>
    const body = async () => {
      if (++taken === count) left = site.leave()
      await (left ?? site.sim.sleep(2))
    }
    await site.feed(count, await read(site, body))
    await site.sim.run(AT_ONCE_MS)
    expect(await site.sim.until(left)).toBeLessThan(AT_ONCE_MS)
  })

  test('handles its backlog if it calls `leave` without awaiting it', async () => {
    const site = await shop()
    let handled = 0
    const body = async () => {
      void site.b.leave()
      await site.sim.sleep(50).then(() => handled++)
    }
    await site.feed(5, await read(site, body))
    await site.sim.until(once(site.b, 'left'))
    expect(handled).toBe(5)
  })

  test('does not delay the handover while it is idle', async () => {
    const site = await shop()
    await site.feed(3, await read(site, async () => {}))
    await site.sim.run(100)
    void site.leave()
    expect(site.b.signal.aborted).toBe(true)
    expect(() => site.b.offer('late')).toThrow(/is leaving/)
  })
})

describe.each(Object.entries(READERS).slice(1))('a generator around %s that is read no further', (subject, read) => {
  // To tutti, a generator that stays at its `yield` is a loop whose body never ends.
  async function afterOneMessage(idleMs: number) {
    const site = await shop()
    const send = await read(site, never)
    await site.feed(1, send)
    await site.sim.run(idleMs)
    return { ...site, send }
  }

  test.each([
    [0, 1_000],
    [11_000, 0],
  ])('causes no warning, and after %i ms delays `leave` by %i ms', async (idleMs, delayMs) => {
    const { sim, leave } = await afterOneMessage(idleMs)
    expect(await sim.until(leave())).toBeCloseTo(delayMs + 30, -2)
    expect(await unhandled()).toEqual([])
  })

  test('is reported for a message that it has not taken', async () => {
    const { sim, leave, send } = await afterOneMessage(11_000)
    await sim.until(send(1))
    await sim.run(10)
    await sim.until(leave())
    expect(await unhandled()).toEqual([`1 unhandled message of ${subject}`])
  })
})

describe('a subscriber', () => {
  test('that has taken its only message through a generator causes no warning', async () => {
    const { sim, busB, feed, leave } = await shop()
    async function* dataOf(subscription) {
      for await (const { data } of subscription) yield data
    }
    const first = dataOf(busB.subscribe('order')).next()
    await feed(1)
    await sim.until(leave())
    expect([await first, await unhandled()]).toEqual([{ done: false, value: 0 }, []])
  })

  test('whose callback has been running for long is awaited and reported', async () => {
    const { sim, subscribe, feed, leave } = await shop()
    subscribe(60_000)
    await feed(1)
    await sim.run(11_000)
    expect(await sim.until(leave())).toBeCloseTo(1_040, -2)
    expect(await unhandled()).toEqual(["1 unhandled message of the subscription 'order'"])
  })

  test('gets the message that its member has published just before leaving', async () => {
    const { sim, busB, subscribe, leave } = await shop()
    const handled = subscribe(200)
    await sim.run(200)
    await sim.until(busB.publish('order', 'last').then(leave))
    expect(handled).toEqual(['last'])
  })

  test('handles the messages behind its highWaterMark, and so does one that waits behind it', async () => {
    const { sim, busA, busB, subscribe, feed, leave } = await shop()
    const handled = subscribe(60, { highWaterMark: 5 })
    let bills = 0
    busB.subscribe('bill', { callback: () => sim.sleep(500).then(() => bills++) })
    await feed(32, i => busA.publish(i < 30 ? 'order' : 'bill', i))
    await sim.until(leave())
    expect([handled, bills]).toEqual([range(30), 2])
  })

  test('is reported if its messages wait behind a full subscription that nobody reads', async () => {
    const { sim, busB, subscribe, feed, leave } = await shop()
    busB.subscribe('order', { highWaterMark: 2 })
    subscribe(0)
    await feed(10)
    await sim.until(leave())
    expect(await unhandled()).toEqual([expect.stringContaining("of the subscription 'order'")])
  })

  test('handles what a running handler publishes', async () => {
    const { sim, busB, subscribe, startHandler, leave } = await shop()
    const handled = subscribe(200)
    await startHandler(() => sim.sleep(300).then(() => busB.publish('order', 'last')))
    await sim.until(leave())
    expect(handled).toEqual(['last'])
  })

  test('catches up while messages keep coming', async () => {
    const { sim, busA, subscribe, feed, leave } = await shop()
    const handled = subscribe(10)
    await feed(50)
    for (const i of range(300)) sim.at(sim.nowMs + 20 * i, () => void busA.publish('order', 50 + i))
    expect(await sim.until(leave())).toBeLessThan(1_000 + AT_ONCE_MS)
    expect(handled.slice(0, 90)).toEqual(range(90))
  })

  test('can take a lock for each message', async () => {
    const { sim, b, busB, feed, leave } = await shop()
    let handled = 0
    await sim.until(lock(b, 'stock', () => {}))
    void loop(busB.subscribe('order'), () =>
      lock(b, 'stock', ({ signal }) => sim.sleep(10, { signal }).then(() => handled++)),
    )
    await feed(50)
    await sim.until(leave())
    expect(handled).toBe(50)
  })

  test('is awaited although another one calls `leave` at the same message', async () => {
    const { sim, b, busB, subscribe, feed, leave } = await shop()
    const handled = subscribe(300)
    busB.subscribe('order', { callback: leave })
    await feed(1)
    await sim.until(b.leave())
    expect(handled).toEqual([0])
  })

  test.each<[string, (shop: Shop) => unknown]>([
    ["with 'latest'", ({ subscribe }) => subscribe(500, { overflow: 'latest' })],
    ["with 'drop-oldest'", ({ subscribe }) => subscribe(500, { overflow: 'drop-oldest' })],
    ['that nobody reads', ({ busB }) => busB.subscribe('order')],
    ['that has taken a single message', ({ busB }) => busB.subscribe('order').next()],
  ])('%s is not awaited', async (_, start) => {
    const site = await shop()
    start(site)
    await site.feed(20)
    expect(await site.sim.until(site.leave())).toBeLessThan(AT_ONCE_MS)
  })

  test('gets 5 s, and its later failures cause one warning and no error', async () => {
    const { sim, b, busB, feed, leave } = await shop()
    const errors: unknown[] = []
    b.on('error', error => errors.push(error))
    busB.subscribe('order', { callback: () => sim.sleep(400).then(() => b.send('done')) })
    await feed(20)
    expect(await sim.until(leave())).toBeCloseTo(5_040, -2)
    await sim.run(4_000)
    expect([await unhandled(), errors]).toEqual([["8 unhandled messages of the subscription 'order'"], []])
    expect(await failures()).toEqual(['this member has left orders, or is leaving'])
  })

  test('loses its lock after 2.5 s with a warning, and each other kind of failure has its own', async () => {
    const { sim, b, busB, feed, leave } = await shop()
    await sim.until(lock(b, 'stock', () => {}))
    busB.subscribe('order', {
      callback: ({ data }) =>
        data === 9 ? Promise.reject('bug') : lock(b, 'stock', ({ signal }) => sim.sleep(400, { signal })),
    })
    await feed(10)
    await sim.until(leave())
    expect(await failures()).toEqual([expect.stringContaining('abort'), expect.anything(), "'bug'"])
  })
})

describe.each<[string, (shop: Shop, body: () => Promise<unknown>) => () => Promise<unknown>]>([
  [
    'a callback',
    ({ busA, busB }, callback) => busB.subscribe('order', { callback }) && (() => busA.publish('order', 1)),
  ],
  ['a plain subscriber', ({ busA, busB }, body) => busB.subscribe('order', body) && (() => busA.publish('order', 1))],
  ['a message listener', ({ a, b }, body) => b.on('message', body) && (() => a.send('order'))],
  ['a told listener', ({ a, b }, body) => b.on('told', body) && (() => a.tell('b', 'order'))],
])('the failure of %s', (_, listen) => {
  async function errorsOf(body: (site: Shop) => Promise<unknown>, leaves: boolean): Promise<unknown[]> {
    const site = await shop()
    const errors: unknown[] = []
    site.b.on('error', ({ code }) => errors.push(code))
    site.busA.respond('invoice', () => site.sim.sleep(4_000))
    await site.feed(
      1,
      listen(site, () => body(site)),
    )
    if (leaves) await site.sim.until(site.leave())
    await site.sim.run(5_000)
    return errors
  }

  test.each<[string, (site: Shop) => Promise<unknown>]>([
    ['awaits a request', ({ busB }) => busB.request('invoice')],
    ['wraps an error', ({ sim, b }) => sim.sleep(3_000).then(() => b.send('done').catch(wrap))],
    ['responds', ({ sim, busB }) => sim.sleep(3_000).then(() => busB.respond('late', () => 1))],
  ])('that %s is a warning once the member leaves', async (_, body) => {
    expect([await errorsOf(body, true), await failures()]).toEqual([[], [expect.any(String)]])
  })

  test('is an error before that', async () => {
    expect(await errorsOf(() => Promise.reject('bug'), false)).toEqual(['ERR_TUTTI_LISTENER'])
  })
})

describe('a handler of requests', () => {
  for (const form of ALL_FORMS.filter(form => form !== 'byzantine'))
    test(`keeps its lock, and can take another one (${form})`, tierOf(form), async () => {
      const { sim, b, startHandler, leave } = await shop(form)
      const hold = (name: string) => lock(b, name, ({ signal }) => sim.sleep(200, { signal }).then(() => name))
      await sim.until(hold('first'))
      const { reply } = await startHandler(async () => [await hold('first'), await hold('second')])
      await sim.run(100)
      await sim.until(leave())
      expect(await reply).toEqual(['first', 'second'])
    })

  test('can send a stream', async () => {
    const { sim, b, startHandler, leave } = await shop()
    for (const group of sim.all) group.on('stream', stream => stream.resume())
    const { reply } = await startHandler(async () => {
      await sim.sleep(100)
      await finished(b.createWriteStream().end('invoice'))
      return 'sent'
    })
    await sim.until(leave())
    expect(await reply).toBe('sent')
  })

  test("that waits for the group's signal gets it after 2.5 s", async () => {
    const { sim, b, startHandler, leave } = await shop()
    const { reply } = await startHandler(() => once(b.signal, 'abort').then(() => 'stopped'))
    expect(await sim.until(leave())).toBeCloseTo(2_540, -2)
    expect(await reply).toBe('stopped')
  })

  test.each<[string, (group: Group, work: () => void) => unknown]>([
    ['leader', (group, work) => leader(group, 'mailer', work)],
    ['owner of a shard', (group, work) => shards(group, 'mail', 1, work)],
  ])('does not delay the next %s', async (_, compete) => {
    const { sim, a, b, startHandler, leave } = await shop()
    const terms: string[] = []
    compete(b, () => terms.push('b'))
    await sim.runUntil(() => terms.length > 0)
    compete(a, () => terms.push('a'))
    await sim.run(500)
    await startHandler(() => sim.sleep(4_000))
    expect(terms).toEqual(['b'])
    void leave()
    await sim.run(AT_ONCE_MS)
    expect(terms).toEqual(['b', 'a'])
    await sim.until(Promise.resolve(compete(b, () => terms.push('b again'))), AT_ONCE_MS)
  })

  test("does not delay the group's signal after a fatal error", async () => {
    allowWarnings('TUTTI_EXCLUDED')
    let restore = async () => {}
    const { sim, b, startHandler } = await shop('servers', {
      state: { snapshot: () => 'state', restore: () => restore() },
    })
    await startHandler(never)
    restore = () => Promise.reject(new Error('broken'))
    sim.pause('b', 3_000)
    const [{ code }] = await sim.until(once(b, 'error'))
    expect([code, b.signal.aborted]).toEqual(['ERR_TUTTI_STATE', true])
  })

  test('finishes while a slow leader stops', async () => {
    const { sim, b, startHandler, leave } = await shop()
    await sim.until(lock(b, 'mailer', () => {}))
    void leader(b, 'mailer', ({ signal }) => once(signal, 'abort').then(() => sim.sleep(3_000)))
    await sim.run(100)
    const { reply } = await startHandler(() => sim.sleep(4_000).then(() => 'done'))
    expect(await sim.until(leave())).toBeCloseTo(4_030, -2)
    expect(await reply).toBe('done')
  })

  test('can make requests and retain values after `bus.close`', async () => {
    const { sim, busA, busB, startHandler, leave } = await shop()
    busA.respond('price', () => 7)
    const { reply } = await startHandler(async () => {
      await sim.sleep(100)
      await busB.publish('status', 'busy', { retain: true })
      return busB.request('price')
    })
    busB.close()
    await sim.until(leave())
    expect(await reply).toBe(7)
    await expect(busB.request('price')).rejects.toThrow('this bus is closed')
  })
})

describe('other work', () => {
  test('a leader that passes its signal to `sim.sleep` stops at once', async () => {
    const { sim, b, leave } = await shop()
    let rounds = 0
    const leading = leader(b, 'mailer', async ({ signal }) => {
      for (rounds = 1; !signal.aborted; rounds++) await sim.sleep(60_000, { signal })
    })
    await sim.runUntil(() => rounds > 0)
    expect(await sim.until(leave())).toBeLessThan(AT_ONCE_MS)
    await leading
    await expect(sim.sleep(1, { signal: b.signal })).rejects.toMatchObject({
      name: 'AbortError',
      cause: b.signal.reason,
    })
  })

  test('a job of `runCoordinator` is awaited and reported, and no further one begins', async () => {
    const { sim, b, waits, leave } = await shop()
    const coordinator = runCoordinator(b)
    expect(await sim.until(coordinator.shouldRun('backup', 600_000))).toBe(true)
    void sim.sleep(3_000).then(() => coordinator.onComplete('backup'))
    const left = leave()
    expect(await sim.until(codeOf(coordinator.shouldRun('next', 600_000)))).toBe('ERR_TUTTI_LEFT')
    expect(await sim.until(left)).toBeCloseTo(3_040, -2)
    expect(waits).toEqual([expect.stringContaining('the job backup is still running')])
  })

  test('an open `ask` rejects, in both directions', async () => {
    const { sim, a, b, leave } = await shop()
    for (const group of [a, b]) group.on('request', () => {})
    const asks = Promise.all([a.ask('b', '?'), b.ask('a', '?')].map(codeOf))
    await sim.run(50)
    expect(await sim.until(leave())).toBeLessThan(AT_ONCE_MS)
    expect(await sim.until(asks)).toEqual(['ERR_TUTTI_FATE_UNKNOWN', 'ERR_TUTTI_FATE_UNKNOWN'])
  })

  test.each([
    [500, 'done'],
    [3_000, 'ERR_TUTTI_FATE_UNKNOWN'],
  ])('a handler of `answer` that takes %i ms gives its caller %s', async (ms, outcome) => {
    const { sim, a, b, leave } = await shop()
    await sim.until(b.answer(() => sim.sleep(ms).then(() => 'done')))
    const call = codeOf(a.call('?', { answer: 'first' }).then(({ data }) => String(data)))
    await sim.run(50)
    await sim.until(leave())
    expect(await sim.until(call)).toBe(outcome)
  })

  test.each([
    [500, 'committed'],
    [4_000, 'ERR_TUTTI_FATE_UNKNOWN'],
  ])('a transaction that takes %i ms to prepare ends with %s', async (ms, outcome) => {
    const { sim, leave } = await shop()
    const participant = { prepare: () => sim.sleep(ms).then(() => true), commit() {}, abort() {} }
    const [, atB] = await sim.each(group => transactions(group, 'orders', participant))
    await sim.until(atB.waitFor(['a', 'c']))
    const result = codeOf(atB.transaction({ a: 1, b: 1 }).then(() => 'committed'))
    await sim.run(50)
    await sim.until(leave())
    expect(await sim.until(result)).toBe(outcome)
  })

  test('an unfinished stream fails at both ends', async () => {
    const { sim, a, b, leave } = await shop()
    const writer = b.createWriteStream()
    writer.write('half')
    const [reader] = await sim.until(once(a, 'stream'))
    const ends = Promise.all([finished(writer), finished(reader.resume())].map(codeOf))
    await sim.until(leave())
    expect(await sim.until(ends)).toEqual(['ERR_TUTTI_LEFT', 'ERR_TUTTI_STREAM'])
  })
})

describe('a checkpoint', () => {
  async function* rows(count: number, wait: Body) {
    for (const row of range(count)) {
      yield `${row}`
      await wait()
    }
  }

  test.each<[string, (sim: Site) => unknown, number, string]>([
    ['never settles', never, 5, 'ERR_TUTTI_LEFT'],
    ['hangs halfway', () => rows(2, never), 5, 'ERR_TUTTI_LEFT'],
    ['takes 4 s', sim => sim.sleep(4_000).then(() => 'state'), 4, 'saved'],
    ['yields parts for 8 s', sim => rows(8, () => sim.sleep(1_000)), 8, 'saved'],
  ])('whose snapshot %s is reported, and `leave` ends', async (_, slowSnapshot, seconds, outcome) => {
    let snapshot = (): unknown => 'state'
    const { sim, b, waits, leave } = await shop('logs', {
      state: { snapshot: () => snapshot() as string, async restore() {} },
    })
    await sim.until(b.send('first'))
    await sim.run(100)
    snapshot = () => slowSnapshot(sim)
    const saves = range(outcome === 'saved' ? 1 : 3).map(() => codeOf(b.checkpoint().then(() => 'saved')))
    expect((await sim.until(leave())) / 1_000).toBeCloseTo(seconds, 0)
    expect(new Set(await Promise.all(saves))).toEqual(new Set([outcome]))
    expect(waits).toEqual([expect.stringMatching(/^leave: a checkpoint is still waiting/)])
    await sim.until(sim.boot('b'))
  })
})
