import type { Readable } from 'node:stream'
import type { WriteStream } from 'node:tty'

const CODES = { bold: 1, dim: 2, red: 31, green: 32, yellow: 33, blue: 34, magenta: 35, cyan: 36 } as const
export type Style = keyof typeof CODES

/** Colours for the names of members. */
export const NAME_STYLES: readonly Style[] = ['cyan', 'green', 'yellow', 'magenta', 'blue']

/**
 * Returns a function that colours text on a terminal. It leaves text plain when piped or if NO_COLOR is set
 * (no-color.org).
 */
export function styler(stream: { readonly isTTY?: boolean }): (style: Style, text: string) => string {
  const isColoured = stream.isTTY === true && !process.env.NO_COLOR && process.env.TERM !== 'dumb'
  return isColoured ? (style, text) => `\x1b[${CODES[style]}m${text}\x1b[0m` : (_style, text) => text
}

const CONTROLS = /[\p{Cc}\p{Bidi_Control}]/gu

/** Replaces the characters that could manipulate a terminal. Few texts have any, and a search is faster. */
export const replaceControls = (text: string, replace: (character: string) => string): string =>
  text.search(CONTROLS) < 0 ? text : text.replace(CONTROLS, replace)

/** Removes control characters from a text of another member. */
export const printable = (text: string): string => replaceControls(text, character => (character === '\t' ? ' ' : ''))

export function print(lines: readonly string[], stream: NodeJS.WritableStream = process.stdout): void {
  stream.write(`${lines.join('\n')}\n`)
}

/** A block of lines at the bottom of a terminal that is redrawn in place. Lines above it stay. */
export class LiveBlock {
  readonly #stream: WriteStream
  #rows = 0

  constructor(stream: WriteStream) {
    this.#stream = stream
  }

  /** Reads and drops the input. The terminal echoes each Enter, which moves the cursor a row away from the block. */
  followEcho(input: Readable): void {
    input.on('data', (chunk: Buffer) => {
      this.#rows += chunk.filter(byte => byte === 0x0a).length
    })
  }

  /** Replaces the block, and writes the lines of `above` permanently above it. */
  draw(block: readonly string[], above: readonly string[] = []): void {
    const text = [...above, ...block].map(line => `${line}\x1b[K\n`).join('')
    const up = this.#rows > 0 ? `\x1b[${this.#rows}F` : ''
    // Wrapping is off, so that each line takes one row, also on a narrow terminal.
    this.#stream.write(`\x1b[?7l${up}\x1b[J${text}\x1b[?7h`)
    this.#rows = block.length
  }
}
