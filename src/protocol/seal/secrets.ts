// Reads secrets as people keep them in files and variables. Any line that is taken for a secret admits whoever can
// guess it, so a line that may be something else is refused.

import { optionError, type TuttiError } from '../../base/errors.js'
import { decoded } from '../../base/input/text.js'
import { damageOf, linesOf, STRAY } from './damaged-text.js'
import { ENCODED, mistakeIn } from './mistakes.js'

/**
 * Random text or bytes, 16 bytes or more. A text, or the bytes of a text file, may hold several secrets, one per line,
 * and comments that begin with `#`.
 */
export type Secret = string | Uint8Array

const SECRET_BYTES_MIN = 16
const SOURCE_BYTES_MAX = 65_536

/** @throws TuttiError, whose message never quotes a value */
export function secretsIn(given: unknown): Uint8Array[] {
  const sources: unknown[] = Array.isArray(given) ? [...given] : [given]
  if (sources.length === 0) throw wrongSecret('the secret is empty')
  return sources.flatMap(read).map(checked)
}

function read(source: unknown): Uint8Array[] {
  if (typeof source !== 'string' && !(source instanceof Uint8Array))
    throw wrongSecret('secret must be a string, a Uint8Array or an array of them')
  if (source.length > SOURCE_BYTES_MAX) throw wrongSecret(`the secret is longer than ${SOURCE_BYTES_MAX} bytes`)
  const text = typeof source === 'string' ? source : textOf(source)
  if (text === undefined) return [source as Uint8Array]
  const lines = linesOf(text).map(entriesOf)
  const entries = lines.flat()
  if (entries.length === 0)
    throw wrongSecret(text.includes('#') ? 'the secret is only a comment' : 'the secret is empty')
  for (const [i, line] of lines.entries()) {
    const mistake = line.map(mistakeIn).find(each => each !== undefined)
    if (mistake !== undefined)
      throw wrongSecret(`${i > 0 || entries.length > 1 ? `line ${i + 1} of ` : ''}the secret ${mistake}`)
  }
  const stray = lines.findIndex(line => !line.every(entry => ENCODED.test(entry)))
  if (entries.length > 1 && stray >= 0)
    throw wrongSecret(`line ${stray + 1} of the secrets is neither a # comment nor 16 or more digits of hex or Base64`)
  return entries.map(entry => new TextEncoder().encode(entry))
}

/**
 * Undefined for binary data. Damaged text is not repaired, because that would change the key of an existing group.
 */
function textOf(bytes: Uint8Array): string | undefined {
  const text = decoded(bytes)
  if (!STRAY.test(text)) return text
  const damage = damageOf(bytes)
  if (damage === undefined) return undefined
  throw wrongSecret(`the secret is text, but ${damage}: save it as plain UTF-8`)
}

/**
 * The secrets in one line. Only encoded ones can share it with others or with a comment, since a passphrase may contain
 * `,` and `#`.
 */
function entriesOf(line: string): string[] {
  if (/^\s*(#|$)/.test(line)) return []
  const list = unquoted(line.replace(/\s#.*/s, ''))
    .split(',')
    .map(entry => entry.trim())
  return list.every(entry => ENCODED.test(entry)) ? list : [unquoted(line)]
}

/** Removes what an `.env` file puts around a value. */
const unquoted = (line: string): string =>
  line
    .trim()
    .replace(/^(export\s+)?TUTTI_SECRET\s*=\s*/, '')
    .replace(/^(["'])(.*)\1$/, '$2')
    .trim()

function checked(secret: Uint8Array): Uint8Array {
  if (secret.length < SECRET_BYTES_MIN || secret.every(byte => byte === secret[0]))
    throw wrongSecret(`a secret needs at least ${SECRET_BYTES_MIN} random bytes`)
  return secret
}

export const wrongSecret = (problem: string): TuttiError =>
  optionError(`${problem}; create one with \`npx --no -- tutti key --secret\``)
