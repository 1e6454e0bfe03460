/**
 * MurmurHash3 (x86, 32 bit; Austin Appleby, public domain). It has two steps, so that a header and a body that are not
 * adjacent have one checksum. It detects accidents, not attackers.
 */
export function mix(state: number, bytes: Uint8Array, from: number, to: number): number {
  let h = state
  let i = from
  for (; i + 4 <= to; i += 4)
    h = mixWord(h, bytes[i] | (bytes[i + 1] << 8) | (bytes[i + 2] << 16) | (bytes[i + 3] << 24))
  if (i < to) {
    let k = 0
    for (let shift = 0; i < to; i++, shift += 8) k |= bytes[i] << shift
    h ^= scramble(k)
  }
  return h
}

/** Like `mix`, for a whole number of words. */
export function mixWords(state: number, view: DataView, from: number, to: number): number {
  let h = state
  for (let i = from; i < to; i += 4) h = mixWord(h, view.getInt32(i, true))
  return h
}

/** From this length on, a `DataView` saves more than it costs. */
const LONG_BYTES = 256

/** Like `mix`, and faster for a long range. */
export function mixLong(state: number, bytes: Uint8Array, from: number, to: number): number {
  if (to - from < LONG_BYTES) return mix(state, bytes, from, to)
  const wordsEnd = to - ((to - from) % 4)
  return mix(mixWords(state, new DataView(bytes.buffer, bytes.byteOffset, to), from, wordsEnd), bytes, wordsEnd, to)
}

function mixWord(state: number, word: number): number {
  const h = state ^ scramble(word)
  return (Math.imul((h << 13) | (h >>> 19), 5) + 0xe6546b64) | 0
}

function scramble(word: number): number {
  const k = Math.imul(word, 0xcc9e2d51)
  return Math.imul((k << 15) | (k >>> 17), 0x1b873593)
}

/** The hash as a signed integer, which V8 keeps unboxed. */
export function finish(state: number, length: number): number {
  let h = state ^ length
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}

/** The hash of one range of bytes, as an unsigned 32-bit integer. */
export function hash32(bytes: Uint8Array, from = 0, to = bytes.length, seed = 0): number {
  return finish(mix(seed, bytes, from, to), to - from) >>> 0
}
