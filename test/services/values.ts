import * as fc from 'fast-check'
import { decode, ExtensionCodec, encode } from 'msgpack-of-0.1'

const extensionCodec = new ExtensionCodec()
const options = { extensionCodec, useBigInt64: true, ignoreUndefined: true }

/** The codec of release 0.1. */
export const oldPack = (value: unknown): Uint8Array => encode(value, options)
export const oldUnpack = <T>(bytes: Uint8Array): T => decode(new Uint8Array(bytes), options) as T

extensionCodec.register({
  type: 1,
  encode: value => (value instanceof Map ? oldPack([...value]) : null),
  decode: bytes => new Map(oldUnpack<[]>(bytes)),
})
extensionCodec.register({
  type: 2,
  encode: value => (value instanceof Set ? oldPack([...value]) : null),
  decode: bytes => new Set(oldUnpack<[]>(bytes)),
})
extensionCodec.register({
  type: 3,
  encode: value => (Buffer.isBuffer(value) ? value : null),
  decode: bytes => Buffer.from(bytes),
})

const unit = fc.constantFrom('a', 'é', '€', '🎻', '\ud800', '\udc00', '\ufeff', '\ufffd', '\0')
const text = fc.oneof(
  fc.string(),
  fc
    .tuple(fc.string({ unit, maxLength: 3 }), fc.constantFrom(0, 29, 49, 197, 254))
    .map(([start, more]) => start + 'x'.repeat(more)),
  fc.constantFrom('__proto__', 'constructor', 'toJSON'),
)
const boundary = fc
  .tuple(fc.constantFrom(5n, 7n, 8n, 15n, 16n, 31n, 32n, 53n, 63n, 64n), fc.constantFrom(-1n, 1n), fc.bigInt(-1n, 1n))
  .map(([bits, sign, offset]) => sign * 2n ** bits + offset)
const leaf = fc.oneof(
  text,
  boundary,
  boundary.map(Number),
  fc.double(),
  fc.constantFrom(null, true, false, 0, -0, Number.NaN),
  fc.date({ noInvalidDate: true }),
  fc.uint8Array(),
  fc.uint8Array().map(bytes => Buffer.from(bytes)),
  fc.oneof(
    fc.int16Array().map(items => items.subarray(1)),
    fc.float64Array(),
    fc.bigInt64Array(),
    fc.uint8Array().map(({ buffer }) => buffer),
  ),
)

/** Nested values. Their lists also contain `extras`. */
export function values(...extras: unknown[]): fc.Arbitrary<unknown> {
  return fc.letrec(tie => {
    const item = fc.oneof({ arbitrary: tie('value'), weight: 9 }, fc.constantFrom(null, ...extras))
    const few = { maxLength: 4 }
    return {
      value: fc.oneof(
        { maxDepth: 3 },
        leaf,
        fc.array(item, few),
        fc.array(fc.tuple(text, tie('value')), few).map(Object.fromEntries),
        fc.array(fc.tuple(item, item), few).map(pairs => new Map(pairs)),
        fc.array(item, few).map(items => new Set(items)),
      ),
    }
  }).value
}

export const nested = (depth: number): unknown => JSON.parse('['.repeat(depth) + ']'.repeat(depth))
