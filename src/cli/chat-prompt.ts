import { clearScreenDown, cursorTo, type Interface, type Key, moveCursor } from 'node:readline'

/** The line that the user is typing, at the bottom of a terminal. It may take several rows. */
export class ChatPrompt {
  readonly #lines: Interface

  constructor(lines: Interface) {
    this.#lines = lines
  }

  printAbove(text: string): void {
    this.#erase()
    process.stdout.write(`${text}\n`)
    this.#lines.prompt(true)
  }

  /** From now on, Enter removes each line from the screen for which `isHidden` returns true. */
  hide(isHidden: (line: string) => boolean): void {
    const lines = this.#lines
    const entering = (_: unknown, key?: Key): void => {
      if ((key?.name !== 'return' && key?.name !== 'enter') || !isHidden(lines.line)) return
      this.#erase()
      // Otherwise readline draws the line again, to move to its end.
      Object.assign(lines, { cursor: lines.line.length })
      lines.prependOnceListener('line', () => moveCursor(process.stdout, 0, -1))
    }
    process.stdin.prependListener('keypress', entering)
    lines.once('close', () => process.stdin.off('keypress', entering))
  }

  #erase(): void {
    const { rows, cols } = this.#lines.getCursorPos()
    // After pasted text that fills its row, the terminal wraps only with the next character.
    if (cols === 0) process.stdout.write(' ')
    moveCursor(process.stdout, 0, -rows)
    cursorTo(process.stdout, 0)
    clearScreenDown(process.stdout)
    // readline would move up by these rows again, and erase what is printed there.
    Object.assign(this.#lines, { prevRows: 0 })
  }
}
