/** Decodes a text file, and drops its byte order mark. Windows PowerShell redirects output as UTF-16. */
export const decoded = (bytes: Uint8Array): string =>
  new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8').decode(bytes)

/** The entries of a list. Commas, semicolons and white space separate them, and quotes around them are dropped. */
export const entriesIn = (list: string): string[] => list.match(/[^\s,;"']+/g) ?? []

/** Hides the credentials of each URL in a text. */
export const withoutPasswords = (text: string): string => text.replace(/:\/\/\S*@/g, '://***@')

const SHOWN_CHARS_MAX = 60

/** Quotes a wrong value for an error message. */
export function show(value: unknown): string {
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? 'an array' : 'an object'
  const shown = typeof value === 'string' ? `'${value}'` : String(value)
  return shown.length > SHOWN_CHARS_MAX ? `${shown.slice(0, SHOWN_CHARS_MAX - 3)}...` : shown
}
