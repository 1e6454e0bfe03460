import { isUtf8 } from 'node:buffer'
import { attempt } from '../../base/errors.js'
import { STATE, withWriter } from './index.js'
import { ValueReader } from './reader.js'
import { Extension } from './types.js'

/** An offset beyond any input, so that a failure ends all loops as the end of the bytes does. */
const FAILED = 2 ** 30 - 1
/** Deeper values are left to the reader, which knows the exact limit. */
const DEPTH_MAX = 32
/** Beyond this, native code checks a text sooner than a loop. */
const SHORT_TEXT_BYTES_MAX = 64
/** Up to this many keys of an object are compared with each other; more go into a Set. */
const FEW_KEYS_MAX = 32
/** The smallest number for which a field of one, two and four bytes is the shortest. */
const UNSIGNED_MIN = [0, 0x100, 0x10000]
const SIGNED_MAX = [-0x21, -0x81, -0x8001]
const [UNDERSCORE, ZERO, NINE, BYTE_ORDER_MARK] = [0x5f, 0x30, 0x39, 0xef]

/** By depth, and then by position: the hashes of an object's keys. */
const KEY_HASHES = new Int32Array((DEPTH_MAX + 1) * FEW_KEYS_MAX)

/**
 * Checks that a value is canonical: it can be decoded, and `packState` would then write the same bytes. For the usual
 * types, that builds no objects.
 */
export class CanonicalScanner {
  /** See `ValueReader.binaryBytes`. */
  binaryBytes = 0
  readonly #bytes: Buffer
  readonly #end: number
  /** It reads a float several times as fast as the Buffer does, but most small values have none. */
  #view: DataView | undefined

  constructor(bytes: Buffer) {
    this.#bytes = bytes
    this.#end = Math.min(bytes.length, FAILED - 1)
  }

  /** The offset after the value. Undefined if it is incomplete, or not known to be canonical. */
  endOf(start: number): number | undefined {
    const end = this.#value(start, 0)
    return end <= this.#end ? end : undefined
  }

  #value(at: number, depth: number): number {
    if (at >= this.#end || depth > DEPTH_MAX) return FAILED
    const code = this.#bytes[at]
    if (code < 0x80 || code >= 0xe0 || code === 0xc0 || code === 0xc2 || code === 0xc3) return at + 1
    if (code < 0x90) return this.#object(at, at + 1, code - 0x80, depth)
    if (code < 0xa0) return this.#array(at + 1, code - 0x90, depth)
    if (code < 0xc0) return this.#text(at + 1, code - 0xa0)
    if (code === 0xcb) return this.#float(at + 1)
    return this.#sized(code, at, depth)
  }

  /** A value whose type is followed by a number. */
  #sized(code: number, at: number, depth: number): number {
    const after = (exponent: number): number => at + 1 + (1 << exponent)
    if (code >= 0xcc && code <= 0xce) return this.#unsigned(at, code - 0xcc, 0x80) < 0 ? FAILED : after(code - 0xcc)
    if (code >= 0xd9 && code <= 0xdb) return this.#text(after(code - 0xd9), this.#unsigned(at, code - 0xd9, 32))
    if (code >= 0xd0 && code <= 0xd2) return this.#signed(at + 1, code - 0xd0)
    if (code >= 0xc4 && code <= 0xc6) return this.#binary(after(code - 0xc4), this.#unsigned(at, code - 0xc4, 0))
    if (code >= 0xdc) {
      const exponent = 1 + (code & 1)
      const count = this.#number(at, exponent)
      if (count < (exponent === 1 ? 16 : 0x10000)) return FAILED
      return code < 0xde ? this.#array(after(exponent), count, depth) : this.#object(at, after(exponent), count, depth)
    }
    if ((code === 0xc8 || code === 0xc9) && this.#bytes[after(code - 0xc7)] === Extension.buffer)
      return this.#binary(after(code - 0xc7) + 1, this.#unsigned(at, code - 0xc7, 0))
    return this.#byDecoding(at, depth)
  }

  /** The number of 2 ** `exponent` bytes after the type at `at`, or -1 if it is incomplete. */
  #number(at: number, exponent: number): number {
    const last = at + (1 << exponent)
    if (last >= this.#end) return -1
    let number = 0
    for (let i = at + 1; i <= last; i++) number = 0x100 * number + this.#bytes[i]
    return number
  }

  /** Like `#number`, but also -1 if a shorter type could hold it. */
  #unsigned(at: number, exponent: number, min: number): number {
    const number = this.#number(at, exponent)
    return number >= min && number >= UNSIGNED_MIN[exponent] ? number : -1
  }

  #signed(at: number, exponent: number): number {
    const end = at + (1 << exponent)
    return end <= this.#end && this.#bytes.readIntBE(at, end - at) <= SIGNED_MAX[exponent] ? end : FAILED
  }

  #float(at: number): number {
    if (at + 8 > this.#end) return FAILED
    this.#view ??= new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#end)
    const number = this.#view.getFloat64(at)
    const isInteger = Number.isInteger(number) && number < 2 ** 32 && number >= -(2 ** 31)
    return isInteger || Number.isNaN(number) ? FAILED : at + 8
  }

  #binary(at: number, size: number): number {
    this.binaryBytes += size
    return size < 0 ? FAILED : at + size
  }

  #text(at: number, size: number): number {
    const bytes = this.#bytes
    const end = at + size
    if (size < 0 || end > this.#end) return FAILED
    if (size <= SHORT_TEXT_BYTES_MAX) {
      let bits = 0
      for (let i = at; i < end; i++) bits |= bytes[i]
      if (bits < 0x80) return end
    }
    return bytes[at] !== BYTE_ORDER_MARK && isUtf8(bytes.subarray(at, end)) ? end : FAILED
  }

  #array(first: number, count: number, depth: number): number {
    let at = first
    for (let i = 0; i < count && at < FAILED; i++) at = this.#value(at, depth + 1)
    return at
  }

  /**
   * Decoding sorts numeric keys, merges equal ones and refuses `__proto__`, so it has to judge any that might be such.
   */
  #object(start: number, first: number, count: number, depth: number): number {
    const bytes = this.#bytes
    const { binaryBytes } = this
    const hashes = count > FEW_KEYS_MAX ? new Set<number>() : undefined
    const base = depth * FEW_KEYS_MAX
    let at = first
    for (let i = 0; i < count; i++) {
      if (at + 1 >= this.#end) return FAILED
      const size = bytes[at++] - 0xa0
      const initial = bytes[at]
      let isPlain = size > 0 && size < 32 && at + size < this.#end
      if ((initial >= ZERO && initial <= NINE) || (initial === UNDERSCORE && size === '__proto__'.length))
        isPlain = false
      let hash = 0
      for (const end = at + size; isPlain && at < end; at++) {
        hash = (Math.imul(hash, 131) + bytes[at]) | 0
        isPlain = bytes[at] < 0x80
      }
      if (hashes !== undefined) isPlain &&= hashes.add(hash).size > i
      else {
        for (let other = 0; other < i; other++) if (KEY_HASHES[base + other] === hash) isPlain = false
        KEY_HASHES[base + i] = hash
      }
      if (!isPlain) {
        this.binaryBytes = binaryBytes
        return this.#byDecoding(start, depth)
      }
      at = bytes[at] < 0x80 ? at + 1 : this.#value(at, depth + 1)
    }
    return at
  }

  #byDecoding(at: number, depth: number): number {
    const reader = new ValueReader(this.#bytes, 'exact', at)
    const isCanonical = attempt(() => {
      const value = reader.read(DEPTH_MAX + depth)
      // An object would omit that field.
      if (value === undefined) return false
      return withWriter(writer => {
        writer.write(value, STATE)
        return this.#bytes.compare(writer.view(), 0, writer.length, at, reader.offset) === 0
      })
    })
    this.binaryBytes += reader.binaryBytes
    return isCanonical ? reader.offset : FAILED
  }
}
