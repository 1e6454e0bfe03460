import { isUtf8 } from 'node:buffer'
import { type Message, TuttiError } from 'tutti'
import { unknownKeyOf, unknownName } from '../../base/unknown-options.js'
import type { Fields } from './extension.js'

export const badCommand = (message: string): TuttiError => new TuttiError('ERR_TUTTI_COMMAND', message)

/** An error of any other class is blamed on the command. */
export const commandError = (error: unknown): TuttiError =>
  error instanceof TuttiError ? error : badCommand((error as Error).message)

/** @throws TuttiError if `fields` has a field that is not known */
export function rejectUnknownFields(what: string, fields: Fields, known: ReadonlySet<string>): void {
  const field = unknownKeyOf(fields, known)
  if (field !== undefined) throw badCommand(`${what} has the ${unknownName('field', field, known)}`)
}

/**
 * Returns the field `data` of a command.
 * @throws TuttiError if it is malformed
 */
export function dataOf(fields: Fields): Uint8Array | string {
  const data = parseData(fields.data)
  if (data === undefined) throw badCommand('`data` must be a string of valid Unicode, or {"base64":"..."}')
  return data
}

/** @throws TuttiError unless the field is a string */
export function stringOf(fields: Fields, name: string, expected = 'a string'): string {
  const value = fields[name]
  if (typeof value !== 'string') throw badCommand(`\`${name}\` must be ${expected}`)
  return value
}

const BINARY_FIELDS: ReadonlySet<string> = new Set(['base64'])

function parseData(data: unknown): Uint8Array | string | undefined {
  // Half a surrogate pair has no UTF-8 form, so encoding it would silently change the message.
  if (typeof data === 'string') return data.isWellFormed() ? data : undefined
  const base64 = typeof data === 'object' && data !== null && (data as Fields).base64
  if (typeof base64 !== 'string') return undefined
  rejectUnknownFields('`data`', data as Fields, BINARY_FIELDS)
  const bytes = Buffer.from(base64, 'base64')
  // Buffer ignores characters that are not base64, so the result is too short if there are any.
  const digits = base64.replace(/={1,2}$/, '').length
  return digits % 4 !== 1 && bytes.length === Math.floor((digits * 3) / 4) ? bytes : undefined
}

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true })

export function dataJson(message: Pick<Message, 'data' | 'text'>): string {
  // `text` needs no Buffer. It has a replacement character wherever the data is not UTF-8.
  const text = message.text()
  return JSON.stringify(text.includes('\ufffd') ? dataField(message.data) : text)
}

/** The JSON form of a message's data: a string if it is valid UTF-8, else an object with `base64`. */
export function dataField(data: Uint8Array): string | { readonly base64: string } {
  if (isUtf8(data)) return utf8.decode(data)
  return { base64: Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString('base64') }
}
