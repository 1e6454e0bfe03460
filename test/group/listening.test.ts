import { once } from 'node:events'
import type { Message } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

let sim: ReturnType<typeof newWorld>
beforeEach(() => {
  sim = newWorld()
})

describe('listeners and iterators', () => {
  test('an iterator that a view listener starts receives all messages after that view', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const received: string[] = []
    for (let i = 0; i < 5; i++) await a.send(`m${i}`)
    await sim.run(50)
    b.once('view', async () => {
      for await (const event of b) if ('text' in event) received.push(event.text())
    })
    await sim.run(50)
    expect(received).toEqual(['m0', 'm1', 'm2', 'm3', 'm4'])
  })

  test('an iterator that a message listener starts receives all messages after that one', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const received: string[] = []
    for (let i = 0; i < 5; i++) a.offer(`m${i}`)
    await sim.run(50)
    let isIterating = false
    b.on('message', async message => {
      received.push(`listener ${message.text()}`)
      if (isIterating) return
      isIterating = true
      for await (const event of b) if ('text' in event) received.push(`iterator ${event.text()}`)
    })
    await sim.run(50)
    a.offer('m5')
    await sim.run(50)
    expect(received).toEqual(['listener m0', ...[1, 2, 3, 4, 5].map(i => `iterator m${i}`)])
  })

  test('a listener that ends an iterator receives the remaining messages in order', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const received: string[] = []
    for (let i = 0; i < 3; i++) a.offer(`m${i}`)
    await sim.run(50)
    a.offer('m3')
    await sim.run(50)
    b.on('message', message => {
      received.push(message.text())
      const iterator = b[Symbol.asyncIterator]()
      iterator.next()
      iterator.return?.()
    })
    await sim.run(50)
    // Each iterator has taken one message.
    expect(received).toEqual(['m0', 'm2'])
  })

  test('a listener that ends an unused iterator misses nothing', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const received: string[] = []
    for (let i = 0; i < 3; i++) a.offer(`m${i}`)
    await sim.join('orders', { name: 'c', packetBytes: 512 })
    a.offer('m3')
    await sim.run(50)
    b.on('view', view => received.push(`view of ${view.members.length}`))
    b.on('message', message => {
      received.push(message.text())
      b[Symbol.asyncIterator]().return?.()
    })
    await sim.run(50)
    const messages = received.filter(line => line.startsWith('m'))
    expect(messages).toEqual(['m0', 'm1', 'm2', 'm3'])
    expect(received.indexOf('m2')).toBeLessThan(received.indexOf('view of 3'))
    expect(received.indexOf('m3')).toBeGreaterThan(received.indexOf('view of 3'))
  })

  test('a removed listener receives nothing, and a later one receives the messages', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const before: string[] = []
    b.on('message', message => before.push(message.text()))
    b.removeAllListeners()
    expect(b.listenerCount('message')).toBe(0)
    const received: string[] = []
    b.on('message', message => received.push(message.text()))
    await a.send('hello')
    await sim.run(50)
    expect(before).toEqual([])
    expect(received).toEqual(['hello'])
  })

  test('the first listener receives the held messages, even after a call of removeAllListeners', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    b.removeAllListeners()
    await a.send('held')
    await sim.run(50)
    const received: string[] = []
    b.on('message', message => received.push(message.text()))
    await sim.run(50)
    expect(received).toEqual(['held'])
  })

  test('an iterator that waits can be ended, and consumes no event', async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const iterator = b[Symbol.asyncIterator]()
    await iterator.next()
    for (;;) {
      const next = iterator.next()
      let hasCome = false
      void next.then(() => {
        hasCome = true
      })
      await sim.run(10)
      if (hasCome) continue
      expect(await iterator.return?.()).toEqual({ done: true, value: undefined })
      expect(await next).toEqual({ done: true, value: undefined })
      break
    }
    const received: string[] = []
    b.on('message', message => received.push(message.text()))
    await a.send('for the listener')
    await sim.run(50)
    expect(received).toEqual(['for the listener'])
  })
})

test('a message that is transferred to a worker leaves the others in its memory readable', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const kept: Message[] = []
  b.on('message', message => kept.push(message))
  for (let i = 0; i < 3; i++) a.offer(`m${i}`)
  await sim.run(50)
  const transfer = [kept[0].data.buffer as ArrayBuffer]
  expect(() => structuredClone(kept[0].data, { transfer })).toThrow(expect.objectContaining({ name: 'DataCloneError' }))
  a.offer('m3')
  await sim.run(50)
  expect(kept.map(message => message.text())).toEqual(['m0', 'm1', 'm2', 'm3'])
})

test('a member that overwrites the data of a message does not change it for others, and views are read-only', {
  tags: 'slow',
}, async () => {
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  const received: string[] = []
  const spoil = (message: Message) => message.data.fill(0x2a)
  a.on('message', spoil)
  b.on('message', spoil)
  b.on('view', view => expect(() => (view.members as unknown[]).reverse()).toThrow(TypeError))
  c.on('message', message => received.push(message.text()))
  const heal = sim.impair({ loss: 0.5 }, { to: 'c' })
  for (let i = 0; i < 40; i++) {
    await sim.until(a.send(`a${i}`))
    await sim.run(1)
  }
  heal()
  await sim.run(1_000)
  expect(received).toEqual(Array.from({ length: 40 }, (_, i) => `a${i}`))
  expect(sim.check()).toEqual([])
})

test('the text of a message keeps its byte order mark', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const received = listen(b)
  await a.send('\ufeffhello')
  await sim.run(50)
  expect(received.at(-1)).toBe('a: \ufeffhello')
})

describe('drain', () => {
  test('is emitted only after a refused offer', { tags: 'slow' }, async () => {
    const [a, b] = await membersOf(sim, ['a', 'b'])
    const log = listen(a)
    listen(b)
    await sim.until(Promise.all(Array.from({ length: 500 }, () => a.tell('b', new Uint8Array(1_000)))))
    expect(log).not.toContain('drain')
  })

  test('is emitted when the member leaves too, and the next offer throws ERR_TUTTI_LEFT', async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    const log = listen(a)
    while (a.offer(new Uint8Array(100)));
    const drained = once(a, 'drain')
    a.leave().catch(() => {})
    await sim.until(drained)
    expect(() => a.offer('more')).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_LEFT' }))
    await sim.runUntil(() => log.includes('left'))
    expect(log.at(-1)).toBe('left')
  })
})

test('the number of empty messages from a member to itself is bounded', { tags: 'slow' }, async () => {
  const [a] = await membersOf(sim, ['a'])
  let taken = 0
  for (let i = 0; i < 5_000; i++)
    void a.tell('a', '').then(
      () => taken++,
      () => {},
    )
  await sim.run(10)
  expect(taken).toBeGreaterThan(100)
  expect(taken).toBeLessThan(1_000)
})

test('a member that cannot leave in order receives ERR_TUTTI_FATE_UNKNOWN for each sent message, and then "left"', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_WAITING')
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  const log = listen(c)
  for (const group of [a, b]) listen(group)
  sim.partition(['a', 'b'], ['c'])
  for (let i = 0; i < 5; i++) await c.send(`c${i}`)
  await c.tell('a', 'for you')
  await expect(sim.until(c.leave())).rejects.toMatchObject({ code: 'ERR_TUTTI_LEAVE_TIMEOUT' })
  expect(log.filter(line => line === 'lost ERR_TUTTI_FATE_UNKNOWN')).toHaveLength(6)
  expect(log.at(-1)).toBe('left')
})
