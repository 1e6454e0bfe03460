import type { Delivery } from '../../base/delivery.js'
import { Fifo } from '../../runtime/fifo.js'
import type { Entry, Source } from './messages.js'
import type { Selector } from './selector.js'

const BYTES_MAX = 16 << 20
/** The memory that an entry takes besides its data. */
const ENTRY_BYTES = 128
const BLOCK_BYTES = 65_536

/** The newest selected messages of a stint. When it is full, it drops the oldest ones. */
export class Tail {
  /** It has every selected message with a higher index, unless that was taken. */
  after: number
  /** The first value of `after`. */
  readonly began: number
  readonly #selector: Selector
  readonly #sizeMax: number
  readonly #entries = new Fifo<Entry>()
  #bytes = 0
  #block = Buffer.alloc(0)
  #used = 0

  constructor(selector: Selector, after: number, sizeMax: number) {
    this.#selector = selector
    this.after = this.began = after
    this.#sizeMax = sizeMax
  }

  get first(): Entry | undefined {
    return this.#entries.first
  }

  /** @param after  the index up to which the messages of the delivery have come before */
  add(delivery: Delivery, tag: number, after: number): void {
    const selector = this.#selector
    const { channel, from, tokenBase } = delivery
    const kind = selector.kindOf(channel, from, () => delivery.check)
    if (kind === undefined) return
    const source: Source = { tag, tokenBase, from }
    let index = delivery.index! - 1
    delivery.forEach((block, start, length) => {
      if (++index <= after || (kind === 'plain' && !selector.selectsPlain(block, start, length))) return
      const data = block.subarray(start, start + length)
      const message = kind === 'plain' ? data : selector.selectRetained(data)
      if (message !== undefined) this.#push(message, index, source)
    })
    while (this.#bytes > BYTES_MAX || this.#entries.size > this.#sizeMax) this.after = this.shift().index
  }

  shift(): Entry {
    const entry = this.#entries.shift()!
    this.#bytes -= ENTRY_BYTES + entry.end - entry.start
    return entry
  }

  /** Copies to blocks of its own. In Node's pool, each message of a quiet topic would keep other memory alive. */
  #push(message: Uint8Array, index: number, source: Source): void {
    if (this.#used + message.length > this.#block.length) {
      this.#block = Buffer.allocUnsafeSlow(Math.max(message.length, Math.min(BLOCK_BYTES, 2 * this.#block.length)))
      this.#used = 0
    }
    const start = this.#used
    this.#block.set(message, start)
    this.#used += message.length
    this.#entries.push({ tag: source.tag, index, source, bytes: this.#block, start, end: this.#used })
    this.#bytes += ENTRY_BYTES + message.length
  }
}
