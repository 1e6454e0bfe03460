import { Message } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { iterate, listen, membersOf, newWorld, votersOf } from '../setup/world.js'

let sim: ReturnType<typeof newWorld>
beforeEach(() => {
  sim = newWorld()
})

test('join resolves with the first view in which the member votes', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  expect(a.view.members.map(({ name }) => name)).toEqual(['a', 'b'])
  expect(b.view).toEqual(a.view)
  expect(b.view.members[1]).toEqual(b.self)
  expect(a.view.primary).toBe(true)
  expect(a.view.lineage).toMatch(/^[0-9a-f]{16}$/)
})

test('a view gives votes to at most as many joiners as voters stay, and join waits for the vote', async () => {
  const a = await sim.join('orders', { name: 'a', packetBytes: 512 })
  const voters: number[] = []
  a.on('view', view => voters.push(votersOf(view)))
  const joined = await Promise.all(['b', 'c'].map(name => sim.join('orders', { name, packetBytes: 512 })))
  expect(joined.map(({ self }) => self.voter)).toEqual([true, true])
  await sim.run(10)
  expect(voters).toEqual([1, 2, 3])
  expect(a.view.members).toHaveLength(3)
})

test('`expect` delays join and the first view event until the view has that many members', async () => {
  const logs: string[][] = []
  let joined = 0
  const joining = ['a', 'b', 'c'].map(async name => {
    const group = await sim.join('orders', { name, expect: 3, packetBytes: 512 })
    joined++
    logs.push(listen(group))
  })
  await sim.run(100)
  expect(joined).toBe(0)
  await Promise.all(joining)
  for (const log of logs) {
    expect(
      log[0]
        .match(/^view \d: (.*)$/)?.[1]
        .split(' ')
        .toSorted(),
    ).toEqual(['a', 'b', 'c'])
  }
})

test('a member that is excluded before join resolves receives only events since its return', {
  tags: 'slow',
}, async () => {
  const options = { packetBytes: 512 }
  const a = await sim.join('orders', { name: 'a', ...options })
  listen(a)
  const joining = sim.join('orders', { name: 'b', expect: 3, ...options })
  await sim.runUntil(() => a.view.members.length === 2)
  await a.send('before')
  await sim.run(50)
  sim.partition(['a'], ['b'])
  await sim.runUntil(() => a.view.members.length === 1)
  sim.heal()
  await sim.runUntil(() => a.view.members.length === 2)
  await sim.join('orders', { name: 'c', ...options })
  const log = listen(await joining)
  await sim.run(50)
  expect(log).toEqual([expect.stringMatching(/^view \d: a b c$/)])
  expect(sim.check()).toEqual([])
})

describe('listeners and iterators', () => {
  test('receive the same sequence of views and messages', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const received = listen(a)
    const iterated: string[] = []
    const ended = iterate(b, iterated)
    await a.send('one')
    await sim.run(10)
    const c = await sim.join('orders', { name: 'c', packetBytes: 512 })
    await sim.runUntil(() => votersOf(b.view) === 3 && votersOf(a.view) === 3)
    await b.send('two')
    await sim.run(10)
    await sim.until(c.leave())
    await sim.until(b.leave())
    await ended
    const views = ['view 2: a b', 'a: one', 'view 3: a b c', 'b: two', 'view 4: a b']
    expect(iterated).toEqual(views)
    expect(received).toEqual(['view 1: a', ...views, 'view 5: a'].slice(received[0] === 'view 1: a' ? 0 : 1))
  })

  test('receive the view and the messages that were delivered before the first of them was added', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    for (const text of ['one', 'two', 'three']) await a.send(text)
    await sim.run(50)
    const log = listen(b)
    await sim.run(1)
    expect(log).toEqual(['view 2: a b', 'a: one', 'a: two', 'a: three'])
  })

  test('that are added in the same turn miss nothing, in whichever order they are added', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    await a.send('held')
    await sim.run(50)
    const log: string[] = []
    b.on('message', message => log.push(message.text()))
    b.on('view', view => log.push(`view ${view.id}`))
    await sim.run(1)
    expect(log).toEqual(['view 2', 'held'])
  })

  test('the first view event lists all members as joined, later ones those that joined, left and stayed', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const changes: string[] = []
    const names = (members: readonly { name: string }[]) => members.map(({ name }) => name).join(' ')
    b.on('view', (view, { joined, left, stayed }) =>
      changes.push(`${view.id} +${names(joined)} -${names(left)} =${names(stayed)}`),
    )
    const c = await sim.join('orders', { name: 'c', packetBytes: 512 })
    await sim.runUntil(() => votersOf(b.view) === 3)
    await sim.until(c.leave())
    await sim.runUntil(() => b.view.members.length === 2)
    await sim.run(1)
    expect(changes).toEqual(['2 +a b - =', '3 +c - =a b', '4 + -c =a b'])
    expect(a.view.id).toBe(4)
  })

  test('a listener continues after the last event of an iterator that ended early', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    for (const text of ['one', 'two', 'three']) await a.send(text)
    await sim.run(50)
    const seen: string[] = []
    for await (const event of b) {
      if (!('text' in event)) continue
      seen.push(event.text())
      if (event.text() === 'two') break
    }
    b.on('message', message => seen.push(`received ${message.text()}`))
    await sim.run(1)
    expect(seen).toEqual(['one', 'two', 'received three'])
  })

  test('a batch listener continues in the middle of a batch, where an iterator ended', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    listen(a)
    for (let i = 0; i < 10; i++) a.offer(`m${i}`, { order: 'total' })
    await sim.run(100)
    const seen: string[] = []
    for await (const event of b) {
      if (event.type === 'message') seen.push(`${event.index} ${event.text()}`)
      if (seen.length === 3) break
    }
    b.on('batch', batch => {
      for (const message of batch.messages()) seen.push(`${message.index} ${message.text()}`)
    })
    a.offer('m10', { order: 'total' })
    await sim.run(100)
    expect(seen).toEqual(Array.from({ length: 11 }, (_, i) => `${i + 1} m${i}`))
  })

  test('an iterator that ends after the last message of a batch leaves nothing for a batch listener', {
    tags: 'slow',
  }, async () => {
    const [a] = await membersOf(sim, ['a'])
    const batches: number[] = []
    a.on('batch', batch => batches.push(batch.length))
    // These messages fill the window of a member to itself several times.
    for (let i = 0; i < 20; i++) {
      const directRead = (async () => {
        for await (const event of a) if (event.type === 'told') break
      })()
      await sim.until(a.tell('a', 'x'.repeat(100_000)))
      await sim.until(directRead)
      const groupRead = (async () => {
        for await (const event of a) if (event.type === 'message') break
      })()
      a.offer('hello')
      await sim.until(groupRead)
    }
    expect(batches).toEqual([])
  })

  test('a second iterator at the same time is refused', async () => {
    const [a] = await membersOf(sim, ['a'])
    const first = a[Symbol.asyncIterator]()
    await first.next()
    await expect(a[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  })

  test('a message that the application keeps never changes', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    listen(a)
    const kept: Message[] = []
    b.on('message', message => kept.push(message))
    for (let i = 0; i < 300; i++) await sim.until(a.send(new Uint8Array(50 + i).fill(i)))
    await sim.run(50)
    expect(kept).toHaveLength(300)
    for (const [i, message] of kept.entries()) {
      expect(message).toBeInstanceOf(Message)
      expect(Buffer.compare(message.data, new Uint8Array(50 + i).fill(i)), `message ${i}`).toBe(0)
      expect(message).toMatchObject({ type: 'message', order: 'fifo', view: 2, length: 50 + i, from: { name: 'a' } })
    }
  })
})

describe('a listener that throws', () => {
  test('causes an error event, and the group continues', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const causes: unknown[] = []
    const bang = new Error('bang')
    b.on('error', ({ code, cause }) => causes.push([code, cause]))
    b.once('message', () => {
      throw bang
    })
    await a.send('one')
    await sim.run(20)
    expect(causes).toEqual([['ERR_TUTTI_LISTENER', bang]])
    const log: string[] = []
    b.on('message', message => log.push(message.text()))
    await a.send('two')
    await sim.run(20)
    expect(log).toEqual(['two'])
  })

  test('causes an error event too if its promise rejects', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const causes: unknown[] = []
    const late = new Error('late')
    b.on('error', ({ code, cause }) => causes.push([code, cause]))
    b.on('message', async () => {
      await Promise.resolve()
      throw late
    })
    await a.send('one')
    await sim.run(20)
    expect(causes).toEqual([['ERR_TUTTI_LISTENER', late]])
  })
})

test('one process can join several groups, each with its own views and messages', { tags: 'slow' }, async () => {
  const join = (group: string, name: string) => sim.join(group, { name, packetBytes: 512 })
  const groups = [await join('red', 'a'), await join('blue', 'a'), await join('red', 'b'), await join('blue', 'b')]
  await sim.runUntil(() => groups.every(({ view }) => votersOf(view) === 2))
  const logs = groups.map(listen)
  const [red, blue] = groups
  await red.send('to red')
  await blue.send('to blue')
  await sim.run(50)
  expect(logs.map(log => log.filter(line => line.startsWith('a:')))).toEqual([
    ['a: to red'],
    ['a: to blue'],
    ['a: to red'],
    ['a: to blue'],
  ])
  expect(red.view.lineage).not.toBe(blue.view.lineage)
  await sim.until(red.leave())
  await blue.send('still here')
  await sim.run(50)
  expect(logs[3].at(-1)).toBe('a: still here')
})

test('a sender that fills its window all the time is not reported as waiting', { tags: 'slow' }, async () => {
  sim = new Simulation({ seed: 3, packetBytes: 512, latencyMs: [5, 6] })
  const waiting: string[] = []
  const [a, b] = await membersOf(sim, ['a', 'b'], { limits: { windowBytesMax: 16_384 } })
  let received = 0
  for (const group of [a, b]) {
    group.on('message', () => received++)
    group.on('waiting', ({ remedy }) => waiting.push(remedy))
  }
  const offerAll = () => {
    while (a.offer(Buffer.alloc(400)));
  }
  a.on('drain', offerAll)
  offerAll()
  await sim.run(3_000)
  expect(received).toBeGreaterThan(1_000)
  expect(waiting).toEqual([])
})
