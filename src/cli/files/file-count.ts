/** A file on its way to this receiver. */
export interface IncomingFile {
  /** The same in each attempt of one sender. */
  readonly id: string
  /** Name and checksum, which are the same whoever sends the file. Undefined without a checksum. */
  readonly content: string | undefined
  /** The name of the member that sends it. */
  readonly sender: string
}

export interface AttemptResult {
  readonly isStored: boolean
  /** The stream has broken off, or its confirmation may be lost, so the sender may try again. */
  readonly isInterrupted: boolean
}

interface Counted extends IncomingFile {
  state: 'running' | 'ended' | 'interrupted'
  isStored: boolean
}

/** The files that count for `tutti receive --count`. Each counts once, however many attempts it takes. */
export class FileCount {
  readonly #max: number
  /** By id. */
  readonly #files = new Map<string, Counted>()

  constructor(max: number) {
    this.#max = max
  }

  /**
   * Returns whether to receive the file. An interrupted one makes room, for a sender that was restarted. Beyond the
   * count, a second sender of a counted file is served too.
   */
  admit(incoming: IncomingFile): boolean {
    const { id, content } = incoming
    const others = this.#all.filter(file => file.id !== id && (file.isStored || file.state !== 'interrupted'))
    if (others.length >= this.#max) return content !== undefined && others.some(file => file.content === content)
    this.#files.set(id, { ...incoming, state: 'running', isStored: this.#files.get(id)?.isStored ?? false })
    return true
  }

  ended({ id, content }: IncomingFile, { isStored, isInterrupted }: AttemptResult): void {
    const counted = this.#files.get(id)
    if (counted !== undefined) counted.state = isInterrupted ? 'interrupted' : 'ended'
    const file = counted ?? this.#all.find(file => file.content === content)
    if (file !== undefined) file.isStored ||= isStored
  }

  get stored(): number {
    return this.#all.filter(({ isStored }) => isStored).length
  }

  /** The senders that may complete the count with another attempt. Undefined while it lacks files that are to come. */
  get awaited(): string[] | undefined {
    if (this.#files.size < this.#max) return undefined
    const open = this.#all.filter(({ state }) => state !== 'ended')
    return this.#files.size - open.length >= this.#max ? [] : [...new Set(open.map(({ sender }) => sender))]
  }

  get #all(): Counted[] {
    return [...this.#files.values()]
  }
}
