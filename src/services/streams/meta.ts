import { attempt, optionError, TuttiError } from '../../base/errors.js'
import { encodeValue, MESSAGE, unpack } from '../msgpack/index.js'
import { jsonMethodOf } from '../msgpack/instances.js'

/** What a sender says about its stream, such as a name and a size. */
export type StreamMeta = Readonly<Record<string, unknown>>

const META_BYTES_MAX = 65_536

const isMeta = (value: unknown): value is StreamMeta => Object.prototype.toString.call(value) === '[object Object]'

/** @throws TuttiError if `meta` is not an object, cannot be encoded, or has more than `bytesMax` bytes */
export function packMeta(meta: unknown, bytesMax: number): Uint8Array {
  if (!isMeta(meta)) throw optionError("the meta of a stream must be an object, such as { name: 'image.iso' }")
  if (meta.signal instanceof AbortSignal)
    throw optionError('the signal is an option: call createWriteStream(meta, { signal })')
  const bytes = encodeValue(meta, MESSAGE, bytesMax)
  if (jsonMethodOf(meta) !== undefined && unpackMeta(bytes) === null)
    throw optionError("the `toJSON` of a stream's meta must return an object, such as { name: 'image.iso' }")
  if (bytes.length <= Math.min(bytesMax, META_BYTES_MAX)) return bytes
  const limit = bytesMax < META_BYTES_MAX ? 'what limits.messageBytesMax allows' : `the maximum of ${META_BYTES_MAX}`
  throw new TuttiError('ERR_TUTTI_MESSAGE_SIZE', `the meta of the stream has ${bytes.length} bytes, more than ${limit}`)
}

/** Returns null if the bytes are malformed. */
export function unpackMeta(bytes: Uint8Array): StreamMeta | null {
  const meta = attempt(() => unpack(bytes))
  return isMeta(meta) ? meta : null
}
