/** A file on its way to this receiver. */
export interface IncomingFile {
  /** The same in each attempt, whoever sends the file. */
  readonly id: string
  /** The name of the member that sends it. */
  readonly sender: string
}

export interface AttemptResult {
  readonly isStored: boolean
  /** The stream has broken off, or its confirmation may be lost, so the sender may try again. */
  readonly isInterrupted: boolean
}

/** The files that count for `tutti receive --count`. Each counts once, however many attempts and senders it takes. */
export class FileCount {
  readonly #max: number
  /** The ids of the files that take up the count. An interrupted file makes room, unless it is stored. */
  readonly #counted = new Set<string>()
  readonly #stored = new Set<string>()
  /** The ids of the files whose last attempt has ended with an answer to its sender. */
  readonly #answered = new Set<string>()
  /** By id: the other files, with their last sender and the number of running attempts. */
  readonly #open = new Map<string, { readonly sender: string; attempts: number }>()

  constructor(max: number) {
    this.#max = max
  }

  /** Returns whether to receive the file. */
  admit({ id, sender }: IncomingFile): boolean {
    if (!this.#counted.has(id) && this.#counted.size >= this.#max) return false
    this.#counted.add(id)
    this.#answered.delete(id)
    this.#open.set(id, { sender, attempts: (this.#open.get(id)?.attempts ?? 0) + 1 })
    return true
  }

  onEnded({ id }: IncomingFile, { isStored, isInterrupted }: AttemptResult): void {
    if (isStored) this.#stored.add(id)
    if (--this.#open.get(id)!.attempts > 0) return
    if (!isInterrupted) {
      this.#open.delete(id)
      this.#answered.add(id)
    } else if (!this.#stored.has(id)) this.#counted.delete(id)
  }

  get stored(): number {
    return this.#stored.size
  }

  /** The senders that may complete the count with another attempt. Undefined while it lacks files that are to come. */
  get awaited(): string[] | undefined {
    if (this.#answered.size >= this.#max) return []
    if (this.#answered.size + this.#open.size < this.#max) return undefined
    return [...new Set([...this.#open.values()].map(({ sender }) => sender))]
  }
}
