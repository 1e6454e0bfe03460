/* Messages in a stream of bytes: each follows its length. */

const LENGTH_BYTES = 4

/** Frames `count` copies of a message. */
export function framed(message: Uint8Array, count: number): Buffer {
  const block = Buffer.allocUnsafe(count * (LENGTH_BYTES + message.length))
  for (let at = 0; at < block.length; at += LENGTH_BYTES + message.length) {
    block.writeUInt32BE(message.length, at)
    block.set(message, at + LENGTH_BYTES)
  }
  return block
}

/** Splits a stream into messages, none of which may be empty. It copies only those that span chunks. */
export class FrameSplitter {
  readonly #deliver: (message: Uint8Array) => void
  #awaitsLength = true
  /** The size of the next field, which is a length or a message. */
  #fieldBytes = LENGTH_BYTES
  #partial: Buffer | undefined
  #partialBytes = 0

  constructor(deliver: (message: Uint8Array) => void) {
    this.#deliver = deliver
  }

  push(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const bytes = Math.min(this.#fieldBytes - this.#partialBytes, chunk.length - at)
      if (bytes === this.#fieldBytes) this.#take(chunk, at)
      else this.#collect(chunk, at)
      at += bytes
    }
  }

  #collect(chunk: Buffer, at: number): void {
    this.#partial ??= Buffer.allocUnsafe(this.#fieldBytes)
    this.#partialBytes += chunk.copy(this.#partial, this.#partialBytes, at)
    if (this.#partialBytes < this.#fieldBytes) return
    this.#take(this.#partial, 0)
    this.#partial = undefined
    this.#partialBytes = 0
  }

  #take(bytes: Buffer, at: number): void {
    if (!this.#awaitsLength) this.#deliver(bytes.subarray(at, at + this.#fieldBytes))
    this.#fieldBytes = this.#awaitsLength ? bytes.readUInt32BE(at) : LENGTH_BYTES
    this.#awaitsLength = !this.#awaitsLength
  }
}
