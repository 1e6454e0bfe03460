import { once } from 'node:events'
import type { Group, SendOptions } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { listen, membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

/** Loops that read a group and wait for their own sends. */

/** Each member sends more than a window, and four of them hold what the loops need to read ahead. */
const WINDOWS = { limits: { windowBytesMax: 65_536 } }

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

/** The messages that a member sent and read, and the error that ended its loop. */
interface Reader {
  readonly sent: string[]
  readonly read: string[]
  failed: unknown
}

type Reply = (group: Group, text: string) => Promise<unknown>

/** Reads the group, and awaits a reply to each request. */
function answer(group: Group, reply: Reply): Reader {
  const reader: Reader = { sent: [], read: [], failed: undefined }
  const loop = async () => {
    for await (const event of group) {
      if (!('text' in event)) continue
      const [text] = event.text().split(' ')
      reader.read.push(`${event.from.name} ${text}`)
      if (!text.startsWith('request')) continue
      const sent = `reply-of-${group.self.name}-to-${event.from.name}-${text}`
      await reply(group, `${sent} ${'x'.repeat(300)}`)
      reader.sent.push(`${group.self.name} ${sent}`)
    }
  }
  loop().catch(error => {
    reader.failed = error
  })
  return reader
}

/** Sends requests as fast as the window allows. */
async function request(group: Group, count: number): Promise<string[]> {
  const sent: string[] = []
  for (let i = 0; i < count; i++) {
    await group.send(`request-${i} ${'x'.repeat(300)}`)
    sent.push(`${group.self.name} request-${i}`)
  }
  return sent
}

const bySender = (lines: readonly string[], names: readonly string[]) =>
  names.map(name => lines.filter(line => line.startsWith(`${name} `)))

describe('members that await a send for each request that they read', { tags: 'slow' }, () => {
  const names = ['a', 'b', 'c']
  const ways: SendOptions[] = [{}, { order: 'causal' }, { order: 'total' }, { order: 'total', safe: true }]
  const runs = ways.flatMap(how => [1, 2].map(seed => ({ how, seed })))

  test.each(runs)('lose and repeat no message: $how, seed $seed', async ({ how, seed }) => {
    sim = new Simulation({ seed, packetBytes: 512, receiveBufferBytes: 65_536, loss: seed === 2 ? 0.02 : 0 })
    const members = await membersOf(sim, names, WINDOWS)
    const readers = members.map(member => answer(member, (group, text) => group.send(text, how)))
    const requests = (await sim.until(Promise.all(members.map(member => request(member, 60))))).flat()
    const expected = names.length * requests.length + requests.length
    await sim.runUntil(() => readers.every(({ read }) => read.length >= expected))
    await sim.run(200)
    expect(readers.map(({ failed }) => failed)).toEqual([undefined, undefined, undefined])
    const sent = [...requests, ...readers.flatMap(reader => reader.sent)]
    for (const { read } of readers) {
      expect(read).toHaveLength(expected)
      expect(read.toSorted()).toEqual(sent.toSorted())
      // Each sender's replies and requests come in the order in which they were sent.
      for (const [i, lines] of bySender(read, names).entries()) {
        expect(lines.filter(line => line.includes('reply'))).toEqual(readers[i].sent)
        expect(lines.filter(line => !line.includes('reply'))).toEqual(requests.filter(line => line[0] === names[i]))
      }
    }
    expect(sim.check()).toEqual([])
  })
})

test('a member that is alone can await a send for each message that it reads', async () => {
  const [a] = await membersOf(sim, ['a'])
  const requests = request(a, 300)
  const reader = answer(a, (group, text) => group.send(text))
  await sim.until(requests)
  await sim.runUntil(() => reader.read.length === 600)
})

test('a loop can await drain after a refused offer', { tags: 'slow' }, async () => {
  const members = await membersOf(sim, ['a', 'b'], WINDOWS)
  const readers = members.map(member =>
    answer(member, async (group, text) => {
      while (!group.offer(text)) await once(group, 'drain')
    }),
  )
  await sim.until(Promise.all(members.map(member => request(member, 100))))
  await sim.runUntil(() => readers.every(({ read }) => read.length === 600))
})

test('two loops can await the direct messages that they send to each other', { tags: 'slow' }, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'], { limits: { windowBytesMax: 1_048_576 } })
  const count = 1_500
  const loop = async (group: Group, to: string) => {
    const read: string[] = []
    for await (const event of group) {
      if (event.type !== 'told') continue
      const text = event.text()
      read.push(text.slice(0, text.indexOf(' ')))
      if (text.startsWith('request')) await group.tell(to, text.replace('request', 'reply'))
      if (read.length === 2 * count) return read
    }
    return read
  }
  const loops = Promise.all([loop(a, 'b'), loop(b, 'a')])
  const telling = [a, b].map(async (group, i) => {
    for (let n = 0; n < count; n++) await group.tell('ba'[i], `request-${n} ${'x'.repeat(300)}`)
  })
  await sim.until(Promise.all(telling))
  const expected = Array.from({ length: count }, (_, n) => [`request-${n}`, `reply-${n}`]).flat()
  for (const read of await sim.until(loops)) expect(read.toSorted()).toEqual(expected.toSorted())
})

test('an async listener can await its sends too', { tags: 'slow' }, async () => {
  const members = await membersOf(sim, ['a', 'b', 'c'])
  let replies = 0
  let received = 0
  for (const group of members) {
    group.on('message', async message => {
      received++
      if (!message.text().startsWith('request')) return
      await group.send(`reply ${'x'.repeat(300)}`)
      replies++
    })
  }
  await sim.until(Promise.all(members.map(member => request(member, 80))))
  await sim.runUntil(() => received === 3 * 240 * 4)
  expect(replies).toBe(720)
})

describe('a loop that sends more than it reads', { tags: 'slow' }, () => {
  const limits = { windowBytesMax: 16_384 }

  test('receives an error that names the remedy', async () => {
    allowWarnings('TUTTI_WAITING')
    const members = await membersOf(sim, ['a', 'b'], { limits })
    for (const group of members) {
      // Two messages for each that is read: no bound is large enough.
      const loop = async () => {
        for await (const event of group) {
          if (event.type !== 'message') continue
          for (let i = 0; i < 2; i++) await group.send('x'.repeat(400))
        }
      }
      loop().catch(error => errors.push(error))
    }
    const errors: unknown[] = []
    await members[0].send('begin')
    await sim.runUntil(() => errors.length > 0)
    expect(errors[0]).toMatchObject({ code: 'ERR_TUTTI_UNREAD', message: expect.stringMatching(/do not await/) })
  })
})

test('a slow reader still limits the other senders while its own member sends', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_WAITING')
  const [a, b] = await membersOf(sim, ['a', 'b'], { limits: { windowBytesMax: 16_384 } })
  listen(a)
  let read = 0
  const reading = async () => {
    for await (const event of b) {
      if (event.type !== 'message') continue
      read++
      await sim.sleep(20)
    }
  }
  reading().catch(() => {})
  let sent = 0
  for (const group of [a, b]) {
    const sending = async () => {
      for (;;) {
        await group.send('x'.repeat(400))
        sent++
      }
    }
    sending().catch(() => {})
  }
  await sim.run(20_000)
  expect(read).toBeGreaterThan(900)
  // Unread messages lie in the two windows, and in those that count as consumed while their reader awaits a send.
  expect((sent - read) * 400).toBeLessThan(12 * 16_384)
})

test('a loop can read its backlog while its member has no view', { tags: 'slow' }, async () => {
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'])
  for (const member of [a, b]) listen(member)
  const loop = c[Symbol.asyncIterator]()
  await loop.next()
  for (const sender of [a, b, c]) for (let i = 0; i < 300; i++) sender.send('x'.repeat(300)).catch(() => {})
  // A slow reader keeps the allowance small, so that part of the backlog does not count as read.
  for (let i = 0; i < 10; i++) await sim.until(loop.next().then(() => sim.sleep(20)))
  sim.pause('c', 2_000)
  c.once('rejoining', () => sim.partition(['c']))
  await sim.run(2_500)
  const types = new Set<string>()
  while (!types.has('excluded')) types.add((await sim.until(loop.next())).value.type)
  expect(types).toContain('message')
})
