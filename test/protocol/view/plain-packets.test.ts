import type { SendOptions } from 'tutti'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'

type Sent = { bytes: number; options?: SendOptions }

/** Offers all messages in one turn, so that their packets arrive in trains, and returns what a receiver gets. */
async function receivedOf(messages: Sent[]) {
  const sim = new Simulation({ seed: 1 })
  const a = await sim.join('feed', { name: 'a' })
  const b = await sim.join('feed', { name: 'b' })
  const received: { id: number; bytes: number; order: string }[] = []
  a.on('message', () => {})
  b.on('message', ({ data, order }) => received.push({ id: data[0], bytes: data.length, order }))
  await sim.run(500)
  for (const [id, { bytes, options }] of messages.entries())
    expect(a.offer(new Uint8Array(bytes).fill(id), options)).toBe(true)
  await sim.run(500)
  return received.sort((one, other) => one.id - other.id)
}

const expectedOf = (messages: Sent[]) =>
  messages.map(({ bytes, options }, id) => ({ id, bytes, order: options?.order ?? 'fifo' }))

const small = (count: number): Sent[] => Array.from({ length: count }, () => ({ bytes: 100 }))

test('a message that begins behind whole ones, and ends in a later packet, arrives whole', async () => {
  const messages = [...small(45), { bytes: 5_000 }, ...small(45)]
  expect(await receivedOf(messages)).toEqual(expectedOf(messages))
})

test.each(['causal', 'total'] as const)('a message in %s order among FIFO messages keeps its order', async order => {
  const messages = [...small(45), { bytes: 100, options: { order } }, ...small(45)]
  expect(await receivedOf(messages)).toEqual(expectedOf(messages))
})
