import { expect, test } from 'vitest'
import { pack, packChange } from '../../../src/services/msgpack/index.js'
import { ChangeEnvelope } from '../../../src/services/replica/writes/change-envelope.js'

const envelope = new ChangeEnvelope('größe')

const unwrap = (bytes: Uint8Array) =>
  envelope.unwrap({ length: bytes.length, byteAt: at => bytes[at], dataFrom: at => Buffer.from(bytes.subarray(at)) })

test.each([0, 253, 254, 2_044, 65_532, 65_533])('a change of %i characters has the bytes of a packed tuple', length => {
  const text = 'x'.repeat(length)
  const change = packChange(text)
  const tuple = pack(['change', 'größe', change])
  expect(Buffer.compare(envelope.wrap(text), tuple)).toBe(0)
  expect(Buffer.compare(unwrap(tuple)!, change)).toBe(0)
})

test('other states, other kinds and malformed messages are not unwrapped', () => {
  const message = envelope.wrap('x'.repeat(300))
  const others = [
    new ChangeEnvelope('grüße').wrap(1),
    pack(['search', 'größe', 1]),
    ...['text', null, true, Buffer.from('abc')].map(content => pack(['change', 'größe', content])),
    Uint8Array.of(...message, 0),
    ...Array.from(message.keys(), length => message.subarray(0, length)),
  ]
  expect(others.filter(unwrap)).toEqual([])
})
