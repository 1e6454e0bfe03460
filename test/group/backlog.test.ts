import type { Group, JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import type { Simulation } from 'tutti/sim'
import { transactions } from 'tutti/transactions'
import { beforeEach, describe, expect, test } from 'vitest'
import { membersOf, newWorld, SMALL_WINDOW } from '../setup/world.js'
import { casesInCi } from '../tier.js'

/** Protocols beside messages that wait for a reader. */

const QUIET = { waiting() {} }
const WINDOW_BYTES = SMALL_WINDOW.windowBytesMax

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const join = (name: string, options: JoinOptions = {}) =>
  sim.join('orders', { ...QUIET, packetBytes: 512, ...options, limits: { ...SMALL_WINDOW, ...options.limits }, name })

const openMaps = (groups: Group[]) => sim.until(Promise.all(groups.map(group => ReplicatedMap.open(group, 'prices'))))

/** Queues numbered jobs of 1,000 bytes on a channel that `reader` has opened and does not read. */
function queueJobs(sender: Group, reader: Group, count = 100) {
  const jobs = { accepted: 0, read: [] as number[], resume: () => {} }
  const channel = reader.channel('jobs')
  jobs.resume = () => void channel.on('message', message => jobs.read.push(Number(message.text())))
  const out = sender.channel('jobs', { receive: false })
  for (let i = 0; i < count; i++) void out.send(String(i).padEnd(1_000)).then(() => jobs.accepted++)
  return jobs
}

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i)

describe('behind a window that stays closed', () => {
  test.each(
    casesInCi(
      [
        ['the sequencer', 0, {}],
        ['another member', 1, {}],
        ['the sequencer of a view with followers', 0, { votersMax: 3 }],
        ['a follower', 4, { votersMax: 3 }],
      ],
      [0, 3],
    ),
  )('%s sends more votes than the reserve has room for', { tags: 'slow' }, async (_, rank, options) => {
    const groups = await membersOf(sim, ['a', 'b', 'c', 'd', 'e'], { ...QUIET, ...options })
    const [sender, caller, reader] = [groups[rank], groups[2], groups[3]]
    const participant = { prepare() {}, commit() {}, abort() {} }
    const [, orders] = await sim.until(
      Promise.all([sender, caller].map(group => transactions(group, 'orders', participant))),
    )
    await sim.until(orders.waitFor([sender.self.name]))
    const jobs = queueJobs(sender, reader)
    await sim.run(1_000)
    const { accepted } = jobs

    const fromMs = sim.nowMs
    let committed = 0
    for (; committed < 200; committed++) await sim.until(orders.transaction({ [sender.self.name]: 1, c: 1 }))

    expect((sim.nowMs - fromMs) / committed).toBeLessThan(10)
    expect(accepted).toBeLessThan(2 + WINDOW_BYTES / 1_000)
    expect(jobs.accepted).toBe(accepted)
    jobs.resume()
    await sim.runUntil(() => jobs.read.length === 100)
    expect(jobs.read).toEqual(upTo(100))
  })

  test('a member without a backlog writes many windows, although a message of it is unread', {
    tags: 'slow',
  }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    const [map, copy] = await openMaps([a, b])
    const jobs = queueJobs(a, b, 1)
    const writes = 5_000
    await sim.until(Promise.all(upTo(writes).map(i => map.set('apples', String(i).padEnd(1_000)))))
    await sim.run(100)
    expect(Number(copy.get('apples'))).toBe(writes - 1)
    jobs.resume()
    await sim.run(100)
    expect(jobs.read).toEqual([0])
  })

  test('a state reaches a member that does not read the messages to it', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    const [map] = await openMaps([a])
    await sim.until(Promise.all(upTo(1_000).map(i => map.set(`product ${i}`, 'x'.repeat(1_000)))))
    for (let i = 0; i < 1_000; i++) a.tell('b', 'x'.repeat(1_000)).catch(() => {})
    await sim.run(1_000)
    const [copy] = await sim.until(openMaps([b]), 2_000)
    expect(copy.size).toBe(1_000)
  })

  test('a call that gives up its claim does not hold the lock until the backlog has left', async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'], QUIET)
    const held = lock(c, 'import', () => sim.sleep(2_000))
    await sim.run(500)
    const cancel = new AbortController()
    const cancelled = lock(a, 'import', () => {}, { signal: cancel.signal }).catch(error => error.code)
    await sim.run(500)
    queueJobs(a, b)
    cancel.abort()
    await sim.until(held)
    expect(await cancelled).toBe('ERR_TUTTI_ABORTED')
    expect(
      await sim.until(
        lock(c, 'import', () => 'held'),
        100,
      ),
    ).toBe('held')
  })
})

describe('what users can observe keeps its order', () => {
  test.each([false, true])(
    'the next holder sees the writes that were not awaited (view change: %s)',
    { tags: 'slow' },
    async changes => {
      const [a, b, c, d] = await membersOf(sim, ['a', 'b', 'c', 'd'], { ...QUIET, limits: { waitingSendsMax: 300 } })
      // The table of locks is the older state, and so the first one that is writable again.
      await sim.until(lock(a, 'import', () => {}))
      const [map, copy] = await openMaps([a, c])
      const applied: unknown[] = []
      copy.on('change', () => applied.push(copy.get('last')))
      let jobs!: ReturnType<typeof queueJobs>
      let next!: Promise<unknown>
      const outcomes: Promise<unknown>[] = []
      await sim.until(
        lock(a, 'import', async () => {
          next = lock(c, 'import', () => copy.get('last'))
          jobs = queueJobs(a, b)
          for (const i of upTo(400)) outcomes.push(map.set('last', i).catch(error => error.code))
        }),
      )
      await sim.run(500)
      if (changes) await sim.until(d.leave())
      await sim.run(500)
      jobs.resume()

      const seen = await sim.until(next)
      const accepted = (await sim.until(Promise.all(outcomes))).indexOf('ERR_TUTTI_OVERFLOW')
      expect(accepted).toBeGreaterThan(200)
      expect(seen).toBe(accepted - 1)
      expect(applied).toEqual(upTo(accepted))
    },
  )

  test('writes that fill the window apply in order across view changes', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    const [map, copy] = await openMaps([a, b])
    const applied: number[] = []
    copy.on('change', () => applied.push(Number(copy.get('last'))))
    const visitor = await join('visitor')
    const writes = Promise.all(upTo(3_000).map(i => map.set('last', String(i).padEnd(1_000))))
    await sim.until(visitor.leave())
    expect(applied.length).toBeLessThan(2_000)
    await sim.until(writes)
    await sim.run(100)
    expect(applied).toEqual(upTo(3_000))
  })

  test('a write counts although its map is closed while it waits', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    const [map, copy] = await openMaps([a, b])
    const jobs = queueJobs(a, b)
    map.set('apples', 3).catch(() => {})
    map.close()
    await sim.run(500)
    jobs.resume()
    await sim.run(500)
    expect(copy.get('apples')).toBe(3)
  })

  test('a transaction begins after the sends before it', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    const readAtPrepare: number[] = []
    // Of the messages that arrive in one turn, those of services are handled before those of channels.
    const prepare = () => queueMicrotask(() => readAtPrepare.push(jobs.read.length))
    const participant = { prepare, commit() {}, abort() {} }
    const [orders] = await sim.until(Promise.all([a, b].map(group => transactions(group, 'orders', participant))))
    await sim.until(orders.waitFor(['b']))
    const jobs = queueJobs(a, b)
    const committed = orders.transaction({ b: 1 })
    await sim.run(500)
    jobs.resume()
    await sim.until(committed)
    expect(readAtPrepare).toEqual([100])
  })
})

describe('a loop that awaits a call', { tags: 'slow' }, () => {
  const LIMITS = { ...QUIET, limits: { windowBytesMax: 262_144 } }

  /** Awaits `call` for the first message, and resolves with its result or its error code. */
  async function inLoop(group: Group, call: () => Promise<unknown>): Promise<unknown> {
    for await (const event of group) if ('text' in event) return await call().catch(error => error.code)
    return undefined
  }

  function tell(from: Group, to: Group, kilobytes: number): void {
    for (let i = 0; i < kilobytes; i++) from.tell(to.self, 'x'.repeat(1_000)).catch(() => {})
  }

  const CALLS = {
    ask: (group: Group) => group.ask('a', 'price').then(reply => reply.text()),
    call: (group: Group) => group.call('price', { electorateMin: 1 }).then(reply => reply.text()),
  }

  describe.each(Object.entries(CALLS))('%s', (_, call) => {
    async function start(answerMs = 0) {
      const [a, b] = await membersOf(sim, ['a', 'b'], LIMITS)
      a.on('message', () => {}).on('request', request => sim.sleep(answerMs).then(() => request.reply('30 cents')))
      await sim.until(a.answer(() => sim.sleep(answerMs).then(() => '30 cents')))
      return { a, b, result: inLoop(b, () => call(b)) }
    }

    test('gets a reply that is queued behind several windows', async () => {
      const { a, b, result } = await start()
      tell(a, b, 1_000)
      expect(await sim.until(result, 2_000)).toBe('30 cents')
    })

    test('is told if the reply is further away than it may read ahead', async () => {
      const { a, b, result } = await start()
      tell(a, b, 5_000)
      expect(await sim.until(result, 7_000)).toBe('ERR_TUTTI_UNREAD')
    })

    test('gets a late reply, however many messages to the group wait meanwhile', async () => {
      const { a, result } = await start(8_000)
      for (let i = 0; i < 5_000; i++) a.send('x'.repeat(1_000)).catch(() => {})
      expect(await sim.until(result, 9_000)).toBe('30 cents')
    })
  })

  test('a message larger than the read-ahead leaves room for the own messages of a loop that sends', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    a.on('message', () => {})
    const result = inLoop(b, async () => {
      await a.tell('b', Buffer.alloc(300_000))
      await sim.sleep(200)
      for (let i = 0; i < 10; i++) await b.send(Buffer.alloc(3_000))
      return 'sent'
    })
    await sim.until(a.send('begin'))
    expect(await sim.until(result, 7_000)).toBe('sent')
  })

  test('so do the messages that an earlier call has read past', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    a.on('message', () => {}).on('request', request => request.reply('30 cents'))
    const result = inLoop(b, async () => {
      for (let i = 0; i < 2; i++) void a.tell('b', Buffer.alloc(300_000))
      await b.ask('a', 'price')
      for (let i = 0; i < 10; i++) await b.send(Buffer.alloc(3_000))
      return 'sent'
    })
    await sim.until(a.send('begin'))
    expect(await sim.until(result, 7_000)).toBe('sent')
  })

  test.each([
    [1_000, 'held'],
    [5_000, 'ERR_TUTTI_UNREAD'],
  ])('a lock whose holder has sent %i kB ends with %s', async (kilobytes, outcome) => {
    const [a, b] = await membersOf(sim, ['a', 'b'], LIMITS)
    a.on('message', () => {})
    const result = inLoop(b, () => lock(b, 'import', () => 'held'))
    void lock(a, 'import', () => {
      for (let i = 0; i < kilobytes; i++) a.send('x'.repeat(1_000)).catch(() => {})
    })
    expect(await sim.until(result, 7_000)).toBe(outcome)
  })

  describe('behind the messages of former members, which close all windows', () => {
    const OPTIONS = { ...QUIET, limits: { heldBytesMax: 0 } }
    type Wait = (a: Group, b: Group, hasLeft: Promise<void>) => () => Promise<string>
    const WAITS: Record<string, Wait> = {
      lock: (a, b, hasLeft) => {
        void lock(a, 'import', () => hasLeft.then(() => Promise.all(upTo(30).map(() => a.send(Buffer.alloc(1_000))))))
        return () => lock(b, 'import', () => 'done')
      },
      send: (_, b, hasLeft) => () => hasLeft.then(() => b.send('last')).then(() => 'done'),
    }

    /** A member that stays fills the read-ahead of b. Then each visitor leaves a message of the given size. */
    async function outcomeOf(wait: Wait, sizes: number[]) {
      const [a, b, filler] = await membersOf(sim, ['a', 'b', 'filler'], OPTIONS)
      for (const group of [a, filler]) group.on('message', () => {})
      const visitors: Group[] = []
      for (const i of sizes.keys()) visitors.push(await join(`visitor-${i}`, { ...OPTIONS, receive: false }))
      let left!: () => void
      const result = inLoop(b, wait(a, b, new Promise(resolve => (left = resolve))))
      await sim.until(a.send('begin'))
      for (const [i, group] of [filler, ...visitors].entries()) {
        await sim.until(group.send(Buffer.alloc([300_000, ...sizes][i])))
        await sim.run(500)
      }
      await sim.until(Promise.all(visitors.map(visitor => visitor.leave())))
      left()
      return sim.until(result, 7_000)
    }

    test.each(Object.keys(WAITS))('%s goes on', async name => {
      expect(await outcomeOf(WAITS[name], [20_000])).toBe('done')
    })

    test.each(Object.keys(WAITS))('%s is told if they are more than it may read ahead', async name => {
      expect(await outcomeOf(WAITS[name], [300_000, 20_000])).toBe('ERR_TUTTI_UNREAD')
    })
  })
})

describe('unread messages stay bounded', () => {
  test('a protocol that waits for the network reads nothing ahead', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'], QUIET)
    const orders = await sim.until(transactions(b, 'orders', { prepare() {}, commit() {}, abort() {} }))
    await sim.run(200)
    const jobs = queueJobs(a, b, 500)
    await sim.run(200)
    const accepted = jobs.accepted
    await sim.until(orders.transaction({ b: 'x'.repeat(100_000) }))
    await sim.run(300)
    expect(jobs.accepted).toBe(accepted)
  })

  test.each([{}, { votersMax: 3 }])('a view change opens no new window (%o)', { tags: 'slow' }, async options => {
    const [a, , , b] = await membersOf(sim, ['a', 'x', 'y', 'b'], { ...QUIET, ...options })
    const jobs = queueJobs(a, b, 500)
    for (let i = 0; i < 20; i++) await sim.until((await join('visitor', options)).leave())
    expect(jobs.accepted * 1_000).toBeLessThan(2.5 * WINDOW_BYTES)
    jobs.resume()
    await sim.runUntil(() => jobs.read.length === 500)
    expect(jobs.read).toEqual(upTo(500))
  })

  test.each(['send', 'tell'])(
    'short-lived senders fill heldBytesMax, and no more (%s)',
    { tags: 'slow' },
    async method => {
      const heldBytesMax = 50_000
      const [server] = await membersOf(sim, ['server'], { ...QUIET, limits: { heldBytesMax } })
      const send = (job: Group) =>
        method === 'send' ? job.send('x'.repeat(10_000)) : job.tell('server', 'x'.repeat(10_000))
      const windowBytes = method === 'send' ? WINDOW_BYTES : 262_144
      let accepted = 0
      let last!: Group
      for (let i = 0; i < 50 && accepted === i; i++) {
        if (i > 0) await sim.until(last.leave())
        last = await join('job', { voter: false, receive: false })
        void send(last).then(() => accepted++)
        await sim.run(200)
      }
      expect(accepted * 10_000).toBeGreaterThanOrEqual(heldBytesMax)
      expect(accepted * 10_000).toBeLessThanOrEqual(heldBytesMax + windowBytes + 20_000)

      const waited = accepted + 1
      let read = 0
      server.on('message', () => read++).on('told', () => read++)
      await sim.run(1_000)
      expect([accepted, read]).toEqual([waited, waited])
    },
  )
})
