import type { Channel } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { beforeEach, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'

let sim: Simulation
beforeEach(() => {
  sim = newWorld()
})

const log = (channel: Channel) => listen(channel as never)

test('a channel has messages of its own, and the views at their places', async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const group = listen(b)
  const [chat, news] = [log(b.channel('chat')), log(b.channel('news'))]
  await a.send('to the group')
  await a.channel('chat').send('hello')
  await a.channel('news').send('extra', { order: 'causal' })
  await a.channel('chat').tell('b', 'psst')
  await sim.join('orders', { name: 'c', packetBytes: 512 })
  await sim.until(a.channel('chat').send('all', { order: 'total', safe: true }))
  await sim.runUntil(() => chat.includes('a: all'))
  expect(group.filter(line => line.startsWith('a'))).toEqual(['a: to the group'])
  expect(chat.filter(line => line.startsWith('a'))).toEqual(['a: hello', 'a to me: psst', 'a: all'])
  expect(news.filter(line => line.startsWith('a'))).toEqual(['a: extra'])
  for (const lines of [chat, news]) expect(lines.some(line => /^view \d+: a b c$/.test(line))).toBe(true)
  expect(chat.indexOf('a: all')).toBe(chat.length - 1)
})

test('messages to a channel that a member has not opened, or has closed, hold nobody up', {
  tags: 'slow',
}, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  log(a.channel('chat'))
  listen(a)
  listen(b)
  const closed = b.channel('chat')
  closed.close()
  const large = 'x'.repeat(10_000)
  for (let i = 0; i < 100; i++) await sim.until(a.channel('chat').send(large))
  await sim.run(1_000)
  const own = log(b.channel('chat'))
  await a.channel('chat').send('now')
  await sim.runUntil(() => own.includes('a: now'))
  expect(own).toEqual(['a: now'])
})

test('large messages, and messages of several channels in one turn, keep their channels', {
  tags: 'slow',
}, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  listen(a)
  for (const name of ['x', 'y', 'z']) log(a.channel(name))
  const logs = ['x', 'y', 'z'].map(name => log(b.channel(name)))
  const group = listen(b)
  for (let i = 0; i < 30; i++) {
    const order = (['fifo', 'causal', 'total'] as const)[i % 3]
    for (const name of ['x', 'y', 'z'])
      void a.channel(name).send(`${name}${i} ${name.repeat((i * 331) % 4_000)}`, { order })
    void a.send(`plain ${i}`, { order })
  }
  await sim.runUntil(() => [...logs, group].every(lines => lines.filter(line => line.startsWith('a')).length === 30))
  for (const [i, name] of ['x', 'y', 'z'].entries())
    expect(logs[i].every(line => line.startsWith(`a: ${name}`))).toBe(true)
})

test('a loop over a channel can await its own sends', { tags: 'slow' }, async () => {
  const [a] = await membersOf(sim, ['a', 'b'])
  const channel = a.channel('chat')
  let count = 0
  const loop = (async () => {
    for await (const event of channel) {
      if (event.type !== 'message') continue
      if (++count === 200) break
      await channel.send('x'.repeat(2_000))
    }
  })()
  listen(a)
  await channel.send('begin')
  await sim.runUntil(() => count === 200)
  await loop
})

test('the group reports errors of listeners, unless the channel has a listener for them', async () => {
  const [a] = await membersOf(sim, ['a'])
  const log: string[] = []
  a.on('error', error => log.push(`group: ${error.message}`))
  const [chat, news] = [a.channel('chat'), a.channel('news')]
  news.on('error', error => log.push(`news: ${error.message}`))
  for (const channel of [chat, news]) {
    channel.on('message', () => {
      throw new Error('no paper')
    })
    await sim.until(channel.send('hello'))
  }
  await sim.runUntil(() => log.length === 2)
  expect(log).toEqual(['group', 'news'].map(place => `${place}: a listener of the group threw: no paper`))
})

test('names of channels are checked', async () => {
  const [a] = await membersOf(sim, ['a'])
  expect(a.channel('chat')).toBe(a.channel('chat'))
  for (const name of ['', 'tutti:state', 'x'.repeat(256)]) {
    expect(() => a.channel(name)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION' }))
  }
})

test('any number of channels can come and go, and messages of a closed one keep their channel', {
  tags: 'slow',
}, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const [old, fresh] = [log(b.channel('old')), log(b.channel('fresh'))]
  listen(a)
  listen(b)
  while (a.offer('x'.repeat(400)));
  const closed = a.channel('old')
  const queued = closed.send('queued')
  closed.close()
  for (let job = 0; job < 40_000; job++) a.channel(`job ${job}`).close()
  await sim.until(Promise.all([queued, closed.send('late'), a.channel('fresh').send('new')]))
  await sim.runUntil(() => fresh.includes('a: new'))
  expect(old).toEqual(['a: queued', 'a: late'])
  expect(fresh).toEqual(['a: new'])
})
