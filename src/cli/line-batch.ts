const BATCH_CHARS_MAX = 65_536

/** Collects the lines of one turn of the event loop, because a write costs more than making a short line. */
export class LineBatch {
  readonly #write: (text: string) => void
  #text = ''
  #isScheduled = false
  readonly #onTurnEnd = (): void => {
    this.#isScheduled = false
    this.flush()
  }

  constructor(write: (text: string) => void) {
    this.#write = write
  }

  get isEmpty(): boolean {
    return this.#text === ''
  }

  /** @param line  ends with a newline */
  add(line: string): void {
    this.#text += line
    if (this.#text.length >= BATCH_CHARS_MAX) this.flush()
    else if (!this.#isScheduled) {
      this.#isScheduled = true
      setImmediate(this.#onTurnEnd)
    }
  }

  flush(): void {
    if (this.isEmpty) return
    const text = this.#text
    this.#text = ''
    this.#write(text)
  }
}
