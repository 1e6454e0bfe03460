import { Fifo } from '../runtime/fifo.js'

/** The receiving end of a transfer: the messages that have arrived, in order. */
export class Inbox<Message> implements AsyncIterableIterator<Message> {
  readonly #unread = new Fifo<{ readonly message: Message; readonly release: (() => void) | undefined }>()
  #arrival = Promise.withResolvers<void>()
  #error: Error | undefined

  /** @param release  opens the sender's window, once these messages have been read or dropped */
  add(messages: readonly Message[], release?: () => void): void {
    if (messages.length === 0 || this.#error !== undefined) return release?.()
    for (const [i, message] of messages.entries())
      this.#unread.push({ message, release: i === messages.length - 1 ? release : undefined })
    this.#arrival.resolve()
  }

  /** Drops the unread messages. The reader gets `error`, so it cannot mistake this for the end of the transfer. */
  abort(error: Error): void {
    this.#error ??= error
    for (const { release } of this.#unread.takeAll()) release?.()
    this.#arrival.resolve()
  }

  /** @param decode  returns the part in a message, or null for the end marker; throws for a notice of failure */
  async *parts<Part>(decode: (message: Message) => Part | null): AsyncGenerator<Part> {
    for await (const message of this) {
      const part = decode(message)
      if (part === null) return
      yield part
    }
  }

  async next(): Promise<IteratorYieldResult<Message>> {
    while (this.#unread.size === 0) {
      if (this.#error !== undefined) throw this.#error
      this.#arrival = Promise.withResolvers()
      await this.#arrival.promise
    }
    const { message, release } = this.#unread.shift()!
    release?.()
    return { value: message }
  }

  [Symbol.asyncIterator](): this {
    return this
  }
}
