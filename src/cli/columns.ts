import { printable } from './terminal.js'

/** The width that every terminal has. */
export const LINE_CHARS_MAX = 80

/**
 * Wraps a text into lines of at most LINE_CHARS_MAX. `lead` is the prefix of the first line, and the others are
 * indented to match.
 */
export function wrapped(text: string, lead = ''): string[] {
  const charsMax = LINE_CHARS_MAX - lead.length
  const lines: string[] = []
  let line = ''
  for (const word of text.split(' ')) {
    const longer = line === '' ? word : `${line} ${word}`
    if (longer.length <= charsMax) line = longer
    else {
      if (line !== '') lines.push(line)
      // People copy paths, so those stay whole.
      line = /[/\\]/.test(word) ? word : shortened(word, charsMax)
    }
  }
  return [...lines, line].map((each, i) => (i === 0 ? lead : ' '.repeat(lead.length)) + each)
}

export function shortened(text: string, charsMax: number): string {
  return text.length <= charsMax ? text : `${text.slice(0, charsMax - 1)}…`
}

export const thousands = (value: number): string => Math.round(value).toLocaleString('en-US')

/** Pads cells to left-aligned columns. */
export function table(rows: readonly (readonly string[])[]): string[] {
  const cells = rows.map(row => row.map(printable))
  const widths = cells[0].map((_, i) => cells.reduce((width, row) => Math.max(width, row[i].length), 0))
  return cells.map(row =>
    row
      .map((cell, i) => cell.padEnd(widths[i]))
      .join('  ')
      .trimEnd(),
  )
}
