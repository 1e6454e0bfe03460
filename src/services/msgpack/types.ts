// Values are MessagePack, with extension types for maps, sets and buffers. Every other type is a *tagged value*.
// That is a map with one key, which is neither a string nor a number:
//
//   81  d4 04 <tag>  <bin>

export const Extension = { date: -1, map: 1, set: 2, buffer: 3, tag: 4 } as const

/** MessagePack never uses this code, so no value begins with it. */
export const RESERVED = 0xc1

export const Tag = {
  /** Content: empty. */
  undefined: 0,
  /** UTF-16LE. For the key `__proto__`, and for long strings with a lone surrogate or a leading byte order mark. */
  text: 1,
  /** Decimal digits. For more than 64 bits. */
  bigint: 2,
  /** Empty. */
  invalidDate: 3,
  /** The bytes. */
  arrayBuffer: 4,
  /** Only in a graph: the number of an earlier object, as a big-endian u32. */
  reference: 5,
  /** Only in a graph: one byte, an index in `CONTAINERS`. The contents follow the root value. */
  deferred: 6,
  /** Only in a graph: the number of consecutive holes in an array, as a big-endian u32. */
  holes: 7,
  /** Only in a graph: the name of a class, in UTF-8. The container that follows is an instance of it. */
  instance: 8,
  /** The bytes, little-endian. The index in `VIEWS` is added to the tag. */
  view: 16,
} as const

export const VIEWS: readonly (new (buffer: ArrayBuffer) => ArrayBufferView)[] = [
  DataView,
  Int8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
]

/** A dictionary is an object without a prototype. */
export const CONTAINERS = ['array', 'object', 'dictionary', 'map', 'set'] as const

export type Container = (typeof CONTAINERS)[number]

/** Levels of nesting. A fixed limit, because the members' stacks would overflow at different depths. */
export const DEPTH_MAX = 1_000

/** An untagged string up to this size keeps lone surrogates and a leading byte order mark when it is decoded. */
export const EXACT_TEXT_BYTES_MAX = 200
