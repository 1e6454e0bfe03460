import type { Group, Request } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { beforeEach, describe, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const outcomeOf = (promise: Promise<{ text(): string }>): Promise<string> =>
  promise.then(
    reply => reply.text(),
    ({ code }) => code,
  )

const echo = (request: Request) => request.reply(`${request.from.name} asks ${request.text()}`)

describe('a request', () => {
  test('is answered by one member, in the group and in a channel', async () => {
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    c.on('request', () => expect.fail('the request is for b'))
    b.on('request', request => request.reply(JSON.stringify({ twice: request.json<number>() * 2 })))
    b.channel('chat').on('request', echo)
    const reply = await sim.until(a.ask('b', '21'))
    expect([reply.from.name, reply.json()]).toEqual(['b', { twice: 42 }])
    expect((await sim.until(a.channel('chat').ask(b.self, 'hello'))).text()).toBe('a asks hello')
  })

  test('can go to the member itself, and have bytes of any size', { tags: 'slow' }, async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    a.on('request', request => request.reply(request.data))
    const bytes = new Uint8Array(100_000).map((_, i) => i)
    expect(new Uint8Array((await sim.until(a.ask('a', bytes))).data)).toEqual(bytes)
    expect((await sim.until(a.ask('a', ''))).data).toHaveLength(0)
  })

  test('does not disturb a loop over the group', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    listen(a)
    const log: string[] = []
    b.on('request', echo)
    void (async () => {
      for await (const event of b) if (event.type !== 'view') log.push(event.type)
    })()
    await sim.until(a.ask('b', 'hello'))
    await sim.until(a.tell('b', 'you'))
    await sim.runUntil(() => log.length > 0)
    expect(log).toEqual(['told'])
  })

  test('gets only the first reply, also if it comes late', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    b.on('request', async request => {
      await sim.sleep(3_000)
      request.reply('one')
      request.reply('two')
    })
    const replies = [a.ask('b', ''), a.ask('b', '')].map(outcomeOf)
    expect(await sim.until(Promise.all(replies))).toEqual(['one', 'one'])
  })
})

describe('a request rejects', () => {
  test('if the member has no listener for requests, or is not in the view', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    b.channel('chat').on('request', echo)
    listen(b)
    expect(await sim.until(outcomeOf(a.ask('b', '')))).toBe('ERR_TUTTI_NO_LISTENER')
    expect(await sim.until(outcomeOf(a.channel('news').ask('b', '')))).toBe('ERR_TUTTI_NO_LISTENER')
    expect(await outcomeOf(a.ask('c', ''))).toBe('ERR_TUTTI_NOT_MEMBER')
  })

  test('if the listener throws or its promise rejects, which the other member reports too', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const log = listen(b)
    b.on('request', () => {
      throw new Error('no paper')
    })
    b.channel('chat').on('request', async () => {
      throw new Error('no ink')
    })
    const error = { code: 'ERR_TUTTI_LISTENER' }
    await expect(sim.until(a.ask('b', ''))).rejects.toMatchObject({
      ...error,
      message: expect.stringMatching(/b.*no paper/),
    })
    await expect(sim.until(a.channel('chat').ask('b', ''))).rejects.toMatchObject({
      ...error,
      message: expect.stringMatching(/b.*no ink/),
    })
    expect(log.filter(line => line.startsWith('error'))).toEqual(Array(2).fill('error ERR_TUTTI_LISTENER'))
  })

  test('if the request or the reply is too large or no message', async () => {
    const limits = { messageBytesMax: 1_000 }
    const [a, b] = await membersOf(sim, ['a', 'b'], { limits })
    b.on('error', () => {})
    b.on('request', request => request.reply(request.text() === 'large' ? 'x'.repeat(1_001) : (12 as never)))
    expect(await sim.until(outcomeOf(a.ask('b', 'x'.repeat(1_001))))).toBe('ERR_TUTTI_MESSAGE_SIZE')
    expect(await outcomeOf(a.ask('b', 12 as never))).toBe('ERR_TUTTI_OPTION')
    await expect(sim.until(a.ask('b', 'large'))).rejects.toThrow(/over the maximum/)
    await expect(sim.until(a.ask('b', 'number'))).rejects.toThrow(/must be a string/)
  })

  test('if it is aborted, and makes room for the next one', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const held: Request[] = []
    b.on('request', request => void held.push(request))
    const { signal, abort } = controllerOf()
    const replies = Array.from({ length: 300 }, () => outcomeOf(a.ask('b', 'old', { signal })))
    await sim.run(100)
    expect(held).toHaveLength(256)
    const last = outcomeOf(a.ask('b', 'new'))
    abort()
    expect(new Set(await sim.until(Promise.all(replies)))).toEqual(new Set(['ERR_TUTTI_ABORTED']))
    expect(await outcomeOf(a.ask('b', '', { signal }))).toBe('ERR_TUTTI_ABORTED')
    await sim.run(100)
    for (const request of held) request.reply(request.text())
    expect(await sim.until(last)).toBe('new')
    expect(held).toHaveLength(257)
  })

  test.each([
    ['crashes', (b: Group) => sim.crash(b.self.name)],
    ['leaves', (b: Group) => void b.leave()],
  ])('if the other member %s', { tags: 'slow' }, async (_, end) => {
    const [a, b] = await membersOf(sim, ['a', 'b', 'c'])
    b.on('request', () => {})
    const replies = Array.from({ length: 257 }, () => outcomeOf(a.ask('b', '')))
    await sim.run(100)
    end(b)
    const outcomes = await sim.until(Promise.all(replies))
    expect(outcomes.slice(0, 256)).toEqual(Array(256).fill('ERR_TUTTI_FATE_UNKNOWN'))
    expect(outcomes[256]).toBe('ERR_TUTTI_NOT_MEMBER')
  })

  test('if this member leaves', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    for (const group of [a, b]) group.on('request', () => {})
    const replies = [a.ask('b', ''), a.ask('a', '')].map(outcomeOf)
    void a.leave()
    expect(await outcomeOf(a.ask('b', ''))).toBe('ERR_TUTTI_LEFT')
    expect(await sim.until(Promise.all(replies))).toEqual(replies.map(() => 'ERR_TUTTI_FATE_UNKNOWN'))
  })

  test('if the group excludes this member, which can ask again then', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_EXCLUDED')
    const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
    for (const group of [a, b, c]) group.on('request', echo)
    const heal = sim.partition(['a', 'b'], ['c'])
    const reply = outcomeOf(c.ask('b', 'old'))
    await sim.runUntil(() => a.view.members.length === 2)
    heal()
    expect(await sim.until(reply)).toBe('ERR_TUTTI_FATE_UNKNOWN')
    await sim.runUntil(() => c.view.members.length === 3)
    expect(await sim.until(outcomeOf(c.ask('b', 'new')))).toBe('c asks new')
  })
})

test('a request waits for a quorum', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_WAITING')
  const [a, b] = await membersOf(sim, ['a', 'b', 'c'])
  b.on('request', echo)
  const heal = sim.partition(['a'], ['b'], ['c'])
  const reply = outcomeOf(a.ask('b', 'hello'))
  await sim.run(5_000)
  heal()
  expect(await sim.until(reply)).toBe('a asks hello')
})

test('the merger of two groups ends the requests of the one that does not continue', async () => {
  const heal = sim.partition(['a'], ['b'])
  const groups = [await sim.join('orders', { name: 'a' }), await sim.join('orders', { name: 'b' })]
  const outcomes = groups.map(group => {
    const outcome = { won: undefined as boolean | undefined, reply: 'none' }
    group.on('request', () => {})
    group.on('merged', (_, won) => {
      outcome.won = won
    })
    void outcomeOf(group.ask(group.self, '')).then(reply => {
      outcome.reply = reply
    })
    return outcome
  })
  heal()
  await sim.runUntil(() => outcomes.every(({ won }) => won !== undefined))
  await sim.run(100)
  expect(outcomes).toContainEqual({ won: true, reply: 'none' })
  expect(outcomes).toContainEqual({ won: false, reply: 'ERR_TUTTI_FATE_UNKNOWN' })
})

test('a member can ask a joiner as soon as it sees it', async () => {
  const [a] = await membersOf(sim, ['a', 'b'])
  const replies: Promise<string>[] = []
  a.on('view', (_, { joined }) => {
    for (const member of joined) if (member.name === 'c') replies.push(outcomeOf(a.ask(member, 'welcome')))
  })
  const c = await sim.join('orders', { name: 'c', packetBytes: 512 })
  c.on('request', echo)
  expect(await sim.until(Promise.all(replies))).toEqual(['a asks welcome'])
})

test.each([
  [3_000, 10],
  [1_000, 4_000],
])('a fast member waits for a slow one: %i requests of %i bytes', { tags: 'slow' }, async (requests, bytes) => {
  // Neither requests nor replies count as sends of the application.
  const [a, b] = await membersOf(sim, ['a', 'b'], { limits: { waitingSendsMax: 10 } })
  let underWay = 0
  let most = 0
  b.on('request', async request => {
    most = Math.max(most, ++underWay)
    await sim.sleep(5)
    underWay--
    request.reply(request.data)
  })
  const numbers = Array.from({ length: requests }, (_, i) => `${i}`.padEnd(bytes))
  const replies = await sim.until(Promise.all(numbers.map(each => outcomeOf(a.ask('b', each)))))
  expect(replies.filter((reply, i) => reply !== numbers[i])).toEqual([])
  expect(most).toBeLessThanOrEqual(256)
})

function controllerOf(): { signal: AbortSignal; abort: () => void } {
  const controller = new AbortController()
  return { signal: controller.signal, abort: () => controller.abort() }
}

test('replies that wait behind tells do not count towards `waitingSendsMax`', { tags: 'slow' }, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'], { limits: { waitingSendsMax: 3 } })
  a.on('request', request => request.reply('pong'))
  await sim.until(a.tell('b', Buffer.alloc(300_000)))
  await sim.until(a.tell('b', Buffer.alloc(300_000)))
  await sim.run(200)
  const tells = [a.tell('b', 'first')]
  const replies = [1, 2, 3].map(() => outcomeOf(b.ask('a', 'ping')))
  await sim.run(200)
  tells.push(a.tell('b', 'second'), a.tell('b', 'third'))
  await expect(a.tell('b', 'too many')).rejects.toMatchObject({ code: 'ERR_TUTTI_OVERFLOW' })
  listen(b)
  await sim.until(Promise.all(tells))
  expect(await sim.until(Promise.all(replies))).toEqual(['pong', 'pong', 'pong'])
})

describe('the limit of 256 open requests', () => {
  const many = (length: number, ask: () => Promise<{ text(): string }>) =>
    Promise.all(Array.from({ length }, () => outcomeOf(ask())))

  test('applies to each channel, and a request behind it reports that it waits', async () => {
    const reports: unknown[] = []
    const [a, b] = await membersOf(sim, ['a', 'b'], { waiting: report => reports.push(report) })
    b.channel('polls').on('request', () => {})
    b.on('request', echo)
    void many(600, () => a.channel('polls').ask('b', ''))
    expect(await sim.until(outcomeOf(a.ask('b', 'health')), 500)).toBe('a asks health')
    await sim.run(1_400)
    expect(reports).toEqual([])
    await sim.run(5_000)
    expect(reports).toMatchObject([{ call: 'ask', reason: 'requests', members: ['b'] }])
  })

  test.each([
    ['three clients', ['x', 'y', 'z'], 200, 1],
    ['one client, whose listeners exceed their own limits', ['x'], 140, 300],
  ])('keeps the order of the calls at a gateway for %s', async (_, names, requests, forwards) => {
    const [store, gateway, ...clients] = await membersOf(sim, ['store', 'gateway', ...names])
    const [called, arrived] = [[], []]
    store.on('request', request => {
      arrived.push(request.text())
      void sim.sleep(20).then(() => request.reply(''))
    })
    gateway.on('request', async request => {
      const isLast = called.length >= requests - 3
      await many(isLast ? forwards : 1, () => gateway.ask('store', `${called[called.push(`${called.length}`) - 1]}`))
      request.reply('')
    })
    await sim.until(Promise.all(clients.map(client => many(requests, () => client.ask('gateway', '')))))
    expect(called.length).toBeGreaterThan(512)
    expect(arrived).toEqual(called)
  })

  test('lets two members ask each other back', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    for (const group of [a, b])
      group.on('request', async request => {
        const depth = request.json<number>()
        request.reply(depth === 0 ? 'done' : (await group.ask(request.from, `${depth - 1}`)).data)
      })
    expect(await sim.until(many(600, () => a.ask('b', '3')))).toEqual(Array(600).fill('done'))
  })
})

test('an aborted request names the call and the member', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  b.on('request', () => {})
  await expect(sim.until(a.ask('b', '', { signal: sim.timeout(100) }))).rejects.toThrow('`ask` has had no reply from b')
})

test.each([
  ['text', 'x'.repeat(3_000)],
  ['bytes', Buffer.alloc(3_000)],
])('kept replies do not keep the %s of their requests in memory', async (_, document) => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  b.on('request', request => request.reply('id'))
  // In one process, the copy of the request at `b` shares a block with the reply.
  const blocks = new Set<ArrayBufferLike>()
  for (let i = 0; i < 100; i++) blocks.add((await sim.until(a.ask('b', document))).data.buffer)
  const keptBytes = [...blocks].reduce((sum, { byteLength }) => sum + byteLength, 0)
  expect(keptBytes).toBeLessThan(1.4 * 100 * document.length)
})
