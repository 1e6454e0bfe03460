import { expect, test } from 'vitest'
import { decodeValues, encodeValue } from '../../src/services/machines/socket.io/values.js'
import { packState, unpackState } from '../../src/services/msgpack/index.js'

/** Stored values that the decoder of @msgpack/msgpack would change or refuse. */

test.each([
  ['\ud800', 'a3eda080'],
  ['\udfff\ud800', 'a6edbfbfeda080'],
  ['é\udc00\ufffd🎻\ud7ff', 'afc3a9edb080efbfbdf09f8ebbed9fbf'],
])('the lone surrogates of %j keep their bytes and their meaning', (text, hex) => {
  expect(packState(text).toHex()).toBe(hex)
  expect(unpackState(Uint8Array.fromHex(hex))).toBe(text)
})

test("a snapshot of Socket.IO's history may have any key", () => {
  const values = [JSON.parse('{"constructor":1,"prototype":{"__proto__":2}}'), { '\ud800': Buffer.of(1), at: 2 ** 40 }]
  expect(decodeValues(Buffer.concat(values.map(encodeValue)))).toEqual(values)
})
