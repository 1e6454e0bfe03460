// Turns bytes into strings. For a short text, a call of native code takes longer than the decoding itself.

import { isAscii } from 'node:buffer'
import type { TextBuffer } from '../../base/copies.js'

/** Up to this length, V8 concatenates strings into a flat one. */
const FLAT_LENGTH_MAX = 12
/** Up to this size, decoding a text in vain costs about as much as a separate check. */
const UNCHECKED_BYTES_MAX = 255

/** Undefined if a byte is not ASCII. */
export function asciiText(bytes: Buffer, start: number, end: number): string | undefined {
  const size = end - start
  if (size <= FLAT_LENGTH_MAX) return shortAsciiText(bytes, start, end)
  if (size > UNCHECKED_BYTES_MAX)
    return isAscii(bytes.subarray(start, end)) ? (bytes as TextBuffer).latin1Slice(start, end) : undefined
  const text = (bytes as TextBuffer).utf8Slice(start, end)
  return text.length === size && !text.includes('\ufffd') ? text : undefined
}

/** Undefined if a byte is not ASCII, or if native code would be faster. */
export function shortAsciiText(bytes: Buffer, start: number, end: number): string | undefined {
  if (end - start > FLAT_LENGTH_MAX) return undefined
  let bits = 0
  for (let at = start; at < end; at++) bits |= bytes[at]
  if (bits >= 0x80) return undefined
  let text = ''
  let at = start
  for (; at + 4 <= end; at += 4) text += String.fromCharCode(bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3])
  if (end - at === 3) return text + String.fromCharCode(bytes[at], bytes[at + 1], bytes[at + 2])
  if (end - at === 2) return text + String.fromCharCode(bytes[at], bytes[at + 1])
  return at < end ? text + String.fromCharCode(bytes[at]) : text
}

/** The three bytes that UTF-8 would give a surrogate, if it allowed one. */
const SURROGATE = /(\xed[\xa0-\xbf][\x80-\xbf])/

/** A short string is stored with its lone surrogates, as in WTF-8. Node.js and the library would replace them. */
export function textWithSurrogates(bytes: Buffer, start: number, end: number): string {
  const unitOf = (part: string): string =>
    String.fromCharCode(0xd000 | ((part.charCodeAt(1) & 0x3f) << 6) | (part.charCodeAt(2) & 0x3f))
  return bytes
    .toString('latin1', start, end)
    .split(SURROGATE)
    .map((part, i) => (i % 2 === 1 ? unitOf(part) : Buffer.from(part, 'latin1').toString()))
    .join('')
}
