import { expect, test } from 'vitest'
import { bytesOf } from '../../src/runtime/send-options.js'
import { frameOf, HEADER_BYTES } from '../../src/services/requests/messages.js'
import { membersOf, newWorld } from '../setup/world.js'

const PIECES = ['', 'a', 'é', '€', '😀', '\ud83d', '\ude00', '\ude00\ud83d', '\ufeff', '\0']
/** Their lengths lie around the ends of the shared blocks. */
const TEXTS = [0, 1, 33, 100, 1_800, 5_461, 16_384, 70_000].flatMap(count => PIECES.map(piece => piece.repeat(count)))

test.each([
  ['a message', text => bytesOf(text, Number.POSITIVE_INFINITY)],
  ['a request', text => frameOf(text).subarray(HEADER_BYTES)],
])('%s has the bytes of TextEncoder, and keeps them while later strings are encoded', (_, encode) => {
  const encoded = TEXTS.map(text => encode(text))
  expect(TEXTS.filter((text, i) => Buffer.compare(encoded[i], new TextEncoder().encode(text)) !== 0)).toEqual([])
})

test.each([1_000, 10_000])('%i strings of 100 B need an allocation for every 100 at most', count => {
  const buffers = new Set(Array.from({ length: count }, () => bytesOf('x'.repeat(100), 100).buffer))
  expect(buffers.size).toBeLessThanOrEqual(count / 100)
})

test.each([
  ['x'.repeat(101), 101],
  ['€'.repeat(34), 102],
  ['€'.repeat(101), 303],
])('the limit counts the bytes of a string', (text, bytes) => {
  expect(() => bytesOf(text, 100)).toThrow(`a message of ${bytes} bytes is over the maximum of 100`)
})

test('strings that wait for the window arrive unchanged', { tags: 'slow' }, async () => {
  const sim = newWorld()
  const [a, b] = await membersOf(sim, ['a', 'b'])
  const texts = Array.from({ length: 300 }, (_, i) => `${i} ${'é'.repeat(i * 3)}`)
  const received = { message: [], told: [] }
  a.on('message', () => {})
  for (const [event, list] of Object.entries(received)) b.on(event, message => list.push(message.text()))
  await sim.until(Promise.all(texts.flatMap(text => [a.send(text), a.tell('b', text)])))
  await sim.run(500)
  expect(received).toEqual({ message: texts, told: texts })
})
