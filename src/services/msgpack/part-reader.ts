import { Truncated, ValueReader } from './reader.js'

/** Decodes a sequence of items from bytes that arrive in parts, which may be split anywhere. */
export class PartReader {
  readonly #readItem: (reader: ValueReader) => void
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  /** An incomplete item is read again when its bytes have doubled, so that a large one takes linear time. */
  #retryBytes = 0

  /** @param readItem  has no effect if it throws `Truncated` */
  constructor(readItem: (reader: ValueReader) => void) {
    this.#readItem = readItem
  }

  write(part: Uint8Array): void {
    this.#pendingBytes += part.length
    const isDue = this.#pendingBytes > this.#retryBytes
    this.#pending.push(isDue ? part : new Uint8Array(part))
    if (isDue) this.#decode()
  }

  /** Returns false if the bytes end within an item. */
  end(): boolean {
    this.#decode()
    return this.#pendingBytes === 0
  }

  #decode(): void {
    const bytes = Buffer.concat(this.#pending)
    const reader = new ValueReader(bytes, 'exact')
    let done = 0
    try {
      for (; done < bytes.length; done = reader.offset) this.#readItem(reader)
    } catch (error) {
      if (!(error instanceof Truncated)) throw error
    }
    this.#pending = [bytes.subarray(done)]
    this.#pendingBytes = bytes.length - done
    this.#retryBytes = 2 * this.#pendingBytes
  }
}
