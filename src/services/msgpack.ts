import { Decoder, Encoder, ExtensionCodec } from '@msgpack/msgpack'

const MAP = 1
const SET = 2
const BUFFER = 3

/** MessagePack, with maps, sets and buffers as extension types. Dates, byte arrays and bigints are part of the format or of the library. */
const extensionCodec = new ExtensionCodec()
const options = { extensionCodec, useBigInt64: true, ignoreUndefined: true }
/** Shared, because each encoder allocates a buffer of its own. */
const encoder = new Encoder(options)
const decoder = new Decoder(options)

extensionCodec.register({
  type: MAP,
  encode: value => (value instanceof Map ? pack([...value]) : null),
  decode: bytes => new Map(unpack<[unknown, unknown][]>(bytes)),
})
extensionCodec.register({
  type: SET,
  encode: value => (value instanceof Set ? pack([...value]) : null),
  decode: bytes => new Set(unpack<unknown[]>(bytes)),
})
extensionCodec.register({
  type: BUFFER,
  encode: value => (Buffer.isBuffer(value) ? value : null),
  decode: bytes => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength),
})

/**
 * Encodes a value as the data of a message. It may consist of plain objects, arrays, maps, sets, dates, buffers, strings, numbers, bigints and booleans.
 * @throws Error if it contains a function or a symbol
 */
export const pack = (value: unknown): Uint8Array => encoder.encode(value)

/** The value that `pack` has encoded. @throws Error if the bytes are malformed */
export const unpack = <T>(bytes: Uint8Array): T => decoder.decode(bytes) as T

/** Encodes a change of a replicated state. */
export const packChange = (change: unknown, _: { readonly forOldMembers: boolean }): Uint8Array => pack(change)
