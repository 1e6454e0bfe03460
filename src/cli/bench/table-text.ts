import { columns, thousands } from '../columns.js'
import { styler } from '../terminal.js'

export type TableRow = readonly (string | number)[]

/** The first row is the head. */
export function textOf(rows: readonly TableRow[]): string {
  const [head, ...rest] = columns(rows)
  return [styler(process.stdout)('bold', head), ...rest].map(line => `${line}\n`).join('')
}

export const fixed = (value: number, digits: number): string =>
  value >= 100 ? thousands(value) : value.toFixed(digits)
export const percent = (share: number | undefined): string => (share === undefined ? '' : fixed(100 * share, 1))
