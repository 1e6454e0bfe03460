// Tells a text file with stray bytes from random bytes. Read as a binary secret, such a file would yield a different
// key than its author intended.
import { decoded } from '../../base/input/text.js'

/** Letters, digits and the other characters that make up most of a secret's file. */
const USUAL = /[\w+/=# \r\n-]/
/**
 * For each byte, the binary logarithm of how much likelier it is in such a file than in random data. NUL counts for
 * neither, so that UTF-16 reads like ASCII.
 */
const EVIDENCE_BITS = Float64Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0) return 0
  if (USUAL.test(String.fromCharCode(byte))) return 1.6
  return byte > 0x20 && byte < 0x7f ? -0.5 : -3
})
/**
 * Random bytes of any length reach this threshold less than once in a million. Sixteen usual characters exceed it in a
 * short file.
 */
const THRESHOLD_BITS = 19

/**
 * For bytes that do not decode as plain text: what is wrong with the text in them, or undefined if they are binary
 * data.
 */
export function damageOf(bytes: Uint8Array): string | undefined {
  if (!containsText(bytes)) return undefined
  const latin1 = Buffer.from(bytes).toString('latin1')
  if (/([ -~]\0){8}/.test(latin1) && !latin1.startsWith('\xff\xfe'))
    return 'it contains UTF-16 that is appended, big-endian or without a byte order mark'
  const lines = linesOf(decoded(bytes))
  const line = lines.findIndex(each => STRAY.test(each))
  return `line ${line + 1} has ${nameOfStray(STRAY.exec(lines[line])![0])}`
}

/** Control characters, and what a decoder puts in the place of invalid bytes. */
export const STRAY = /(?![\t\r\n])[\p{Cc}\p{Cs}\ufffd]/u

export const linesOf = (text: string): string[] => text.split(/\r\n|\r|\n/)

export function nameOfStray(character: string): string {
  if (character === '\0') return 'a NUL character'
  if (character === '\x1a') return 'a Ctrl-Z character'
  if (/\p{Cc}/u.test(character)) return `the control character ${codePointOf(character)}`
  return 'bytes of another encoding, such as Windows-1252'
}

export const codePointOf = (character: string): string =>
  `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}`

/**
 * Whether some stretch of the bytes is too much like text to be chance. More bytes have more stretches, so they need
 * more evidence.
 */
function containsText(bytes: Uint8Array): boolean {
  const neededBits = THRESHOLD_BITS + Math.log2(bytes.filter(byte => byte !== 0).length + 1)
  let bits = 0
  for (const byte of bytes) {
    bits = Math.max(0, bits + EVIDENCE_BITS[byte])
    if (bits >= neededBits) return true
  }
  return false
}
