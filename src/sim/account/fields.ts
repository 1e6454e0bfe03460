import { toHex } from '../../wire/bytes.js'

/** Enough to tell ids and digests apart. */
const HEX_BYTES_MAX = 4
const TEXT_LENGTH_MAX = 40
const DIGEST = /^[0-9a-f]{32,}$/

/** The fields of a fault or a frame in short form, such as `ballot 3, cut [7 9]`. It has no quotation marks. */
export function fieldsText(fields: object): string {
  return Object.entries(fields)
    .filter(([, value]) => !isEmpty(value))
    .map(([name, value]) => `${name} ${valueText(value)}`)
    .join(', ')
}

const isEmpty = (value: unknown): boolean =>
  value == null || value === '' || ((Array.isArray(value) || value instanceof Uint8Array) && value.length === 0)

function valueText(value: unknown): string {
  if (typeof value === 'number') return String(Number.isInteger(value) ? value : Number(value.toPrecision(3)))
  if (typeof value === 'string') return DIGEST.test(value) ? value.slice(0, 2 * HEX_BYTES_MAX) : shortText(value)
  if (value instanceof Uint8Array) return toHex(value.subarray(0, HEX_BYTES_MAX))
  if (Array.isArray(value)) return `[${value.map(valueText).join(' ')}]`
  return typeof value === 'object' && value !== null ? `{${fieldsText(value)}}` : String(value)
}

/** The beginning of a text, with a dot for each character that is not printable ASCII. */
function shortText(text: string): string {
  const start = text.slice(0, TEXT_LENGTH_MAX).replace(/[^ -~]/g, '.')
  return text.length > TEXT_LENGTH_MAX ? `${start}…` : start
}
