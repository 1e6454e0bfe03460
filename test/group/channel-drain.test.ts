import { once } from 'node:events'
import type { Channel, Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { beforeEach, expect, test } from 'vitest'
import { listen, membersOf, newWorld } from '../setup/world.js'

const DATA = new Uint8Array(400)

let sim: Simulation
let a: Group
let b: Group
beforeEach(async () => {
  sim = newWorld()
  ;[a, b] = await membersOf(sim, ['a', 'b'])
})

const publisher = (name: string): Channel => a.channel(name, { receive: false })

function fill(source: Group | Channel): void {
  while (source.offer(DATA));
}

function drainsOf(...sources: (Group | Channel)[]): string[] {
  const names: string[] = []
  for (const source of sources) source.on('drain', () => names.push(source.name))
  return names
}

test('the group emits drain after any refused offer, and a channel only after its own', async () => {
  for (const group of [a, b]) listen(group)
  const [chat, news] = [publisher('chat'), publisher('news')]
  const drains = drainsOf(a, chat, news)
  fill(chat)
  await sim.run(100)
  expect(drains.splice(0).sort()).toEqual(['chat', 'orders'])
  fill(a)
  await sim.run(100)
  expect(drains.splice(0)).toEqual(['orders'])
  for (const channel of [chat, news]) fill(channel)
  await sim.run(100)
  expect(drains.sort()).toEqual(['chat', 'news', 'orders'])
})

test('loops that always have more to send take turns', { tags: 'slow' }, async () => {
  for (const group of [a, b]) listen(group)
  const sources = [a, publisher('chat'), publisher('news')]
  const counts = [0, 0, 0]
  const loops = sources.map(async (source, i) => {
    for (; !counts.includes(1_000); counts[i]++) while (!source.offer(DATA)) await once(source, 'drain')
  })
  await sim.until(Promise.race(loops))
  expect(Math.min(...counts)).toBeGreaterThan(700)
})

test('a loop that reads a channel can wait for its drain', async () => {
  const channel = a.channel('chat')
  let count = 0
  const loop = async () => {
    for await (const _ of channel) {
      for (; count < 100; count++) while (!channel.offer(DATA)) await once(channel, 'drain')
      break
    }
  }
  channel.offer('begin')
  await sim.until(loop())
  expect(count).toBe(100)
})

test('a channel emits drain when its member has left, before the group emits left', async () => {
  const log = listen(a)
  b.channel('chat')
  const chat = publisher('chat').on('drain', () => log.push('drain of chat'))
  for (let i = 0; i < 5; i++) {
    await sim.run(100)
    fill(chat)
  }
  log.length = 0
  await sim.until(a.leave().catch(() => {}))
  expect(log.filter(line => /^(drain of|left)/.test(line))).toEqual(['drain of chat', 'left'])
  expect(() => chat.offer(DATA)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_LEFT' }))
})

test('a channel that closes emits the drain that it owes, and a later one after another refusal', async () => {
  const [chat, news] = [publisher('chat'), publisher('news')]
  const drains = drainsOf(chat, news)
  fill(chat)
  for (const channel of [chat, news]) channel.close()
  await Promise.resolve()
  expect(drains).toEqual(['chat'])
  await sim.run(100)
  expect(drains).toEqual(['chat'])
  fill(chat)
  await sim.run(100)
  expect(drains).toEqual(['chat', 'chat'])
})

test('a drain listener that throws does not keep the event from other channels', async () => {
  const log = listen(a)
  const [chat, news] = [publisher('chat'), publisher('news')]
  chat.on('drain', () => {
    throw new Error('no paper')
  })
  const drains = drainsOf(news)
  for (const channel of [chat, news]) fill(channel)
  await sim.run(100)
  expect(drains).toEqual(['news'])
  expect(log).toContain('error ERR_TUTTI_LISTENER')
})
