import { PAIR, topicEnd } from '../../wire/topics.js'
import { unpackFirst } from '../msgpack/index.js'

/** A cache by topic is cleared when it reaches this many. */
export const TOPICS_MAX = 65_536

export interface Headed {
  /**
   * The bytes of a message that precede its value, as Latin-1. A short string fits in one cache line, whereas a typed
   * array takes several.
   */
  readonly head: string
}

/** Finds what is known of a message `[topic, value]` by the bytes of its topic, without decoding anything. */
export class TopicCache<Known extends Headed> {
  readonly #byHash = new Map<number, Known>()
  readonly #learn: (topic: unknown, head: string) => Known

  constructor(learn: (topic: unknown, head: string) => Known) {
    this.#learn = learn
  }

  /** @throws Error if the message is malformed */
  of(block: Uint8Array, start: number, length: number): Known {
    if (length < 3 || block[start] !== PAIR) throw new RangeError('this is not a message of a bus')
    const end = topicEnd(block, start, length)
    if (end >= length) return this.#decode(block, start, length)
    let hash = 0
    for (let i = 1; i < end; i++) hash = (Math.imul(hash, 131) + block[start + i]) & 0x3fffffff
    const known = this.#byHash.get(hash)
    if (known !== undefined && length > known.head.length && beginsWith(block, start, known.head)) return known
    const learned = this.#decode(block, start, length)
    if (this.#byHash.size >= TOPICS_MAX) this.clear()
    this.#byHash.set(hash, learned)
    return learned
  }

  clear(): void {
    this.#byHash.clear()
  }

  #decode(block: Uint8Array, start: number, length: number): Known {
    const data = Buffer.from(block.buffer, block.byteOffset + start, length)
    const [topic, size] = unpackFirst(data.subarray(1))
    return this.#learn(topic, data.toString('latin1', 0, 1 + size))
  }
}

function beginsWith(block: Uint8Array, start: number, head: string): boolean {
  for (let i = 1; i < head.length; i++) if (block[start + i] !== head.charCodeAt(i)) return false
  return true
}
