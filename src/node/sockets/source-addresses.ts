import type { Endpoint } from '../../base/types.js'
import { canonical, type InterfaceAddress, scoped } from '../addresses/interfaces.js'

const SOURCES_MAX = 1_024
/** The words of a `sockaddr` that tell senders apart: the family with the port, and the address. */
const WORDS = { 4: [0, 1], 6: [0, 2, 3, 4, 5] }

interface Source {
  readonly name: Int32Array
  readonly endpoint: Endpoint
}

/** Turns the system's socket addresses into endpoints: the same object for each datagram of a sender. */
export class SourceAddresses {
  readonly #at: InterfaceAddress
  readonly #words: readonly number[]
  /** By a hash of the address. */
  readonly #sources = new Map<number, Source>()

  constructor(at: InterfaceAddress) {
    this.#at = at
    this.#words = WORDS[at.family]
  }

  /** @param at  the index in `words` at which the address begins */
  endpointOf(words: Int32Array, at: number): Endpoint {
    const indexes = this.#words
    let hash = 0
    for (let i = 0; i < indexes.length; i++) hash = Math.imul(hash ^ words[at + indexes[i]], 0x9e3779b1)
    const known = this.#sources.get(hash >> 2)
    if (known !== undefined && this.isSame(words, at, known.name, 0)) return known.endpoint
    if (this.#sources.size >= SOURCES_MAX) this.#sources.clear()
    const name = words.slice(at, at + indexes.at(-1)! + 1)
    const endpoint = this.#parse(Buffer.from(name.buffer))
    this.#sources.set(hash >> 2, { name, endpoint })
    return endpoint
  }

  isSame(words: Int32Array, at: number, others: Int32Array, otherAt: number): boolean {
    const indexes = this.#words
    for (let i = 0; i < indexes.length; i++) if (words[at + indexes[i]] !== others[otherAt + indexes[i]]) return false
    return true
  }

  #parse(name: Buffer): Endpoint {
    const port = name.readUInt16BE(2)
    if (this.#at.family === 4) return { address: name.subarray(4, 8).join('.'), port }
    const groups = Array.from({ length: 8 }, (_, i) => name.readUInt16BE(8 + 2 * i).toString(16))
    return { address: scoped(canonical(groups.join(':')), this.#at), port }
  }
}
