import { CONTROL, CONTROL_BYTES, LENGTH, MessageHeaders, NAME, NAME_BYTES, VECTOR, VECTORS } from './message-headers.js'
import { type Libc, MSG_DONTWAIT } from './native-socket.js'

/** The most datagrams that one system call reads. */
export const SLOTS = 32
export const DATAGRAM_BYTES_MAX = 65_536
/** Not a power of two, or all slots would compete for the same lines of the processor's cache. */
const SLOT_BYTES = DATAGRAM_BYTES_MAX + 2_112
const CLOCK_REALTIME = 0
/** A `sockaddr_in6`, in 32-bit words. A `sockaddr_in` fills the first four. */
const NAME_WORDS = 7

/** A control message with a time stamp: its length, two integers, and a `struct timespec`. */
const controlWords = (long: number): number => 3 * long + 2

/**
 * Reads the datagrams that wait in a socket with one call of recvmmsg(2). Each slot has room for the largest datagram,
 * so none is ever truncated. The system provides memory only for the pages that it writes, which for packets is one or
 * two a slot. All sockets of a thread share one reader, so a caller must take the datagrams before it returns.
 */
export class BatchReader {
  static #shared: BatchReader | undefined

  /** The tables that the system reads and writes. */
  readonly words: Int32Array
  readonly #libc: Libc
  readonly #headers: MessageHeaders
  readonly #slots = new Uint8Array(Buffer.allocUnsafeSlow(SLOTS * SLOT_BYTES).buffer)
  /** By slot: its last datagram. Most have the same length, and a new view costs as much as copying one. */
  readonly #views = Array.from({ length: SLOTS }, () => this.#slots.subarray(0, 0))
  /** Where the tables begin in `words`, after the vectors: the control messages, the time of day, the addresses. */
  readonly #controls: number
  readonly #now: number
  readonly #names: number
  /** The slots that the last call has filled. The system has overwritten the sizes in their headers. */
  #filled = SLOTS

  static of(libc: Libc): BatchReader {
    BatchReader.#shared ??= new BatchReader(libc)
    return BatchReader.#shared
  }

  private constructor(libc: Libc) {
    const headers = new MessageHeaders(
      libc,
      SLOTS,
      long => SLOTS * (2 * long + controlWords(long) + NAME_WORDS) + 2 * long,
    )
    const { long, end } = headers
    this.words = headers.words
    this.#libc = libc
    this.#headers = headers
    this.#controls = end + SLOTS * 2 * long
    this.#now = this.#controls + SLOTS * controlWords(long)
    this.#names = this.#now + 2 * long
    for (let slot = 0; slot < SLOTS; slot++) {
      const vector = end + slot * 2 * long
      headers.point(headers.at(slot, NAME), this.nameAt(slot))
      headers.point(headers.at(slot, VECTOR), vector)
      headers.put(headers.at(slot, VECTORS), 1)
      headers.point(headers.at(slot, CONTROL), this.#controls + slot * controlWords(long))
      headers.put(vector, libc.addressOf(this.#slots) + slot * SLOT_BYTES)
      headers.put(vector + long, DATAGRAM_BYTES_MAX)
    }
  }

  /**
   * Returns how many datagrams were read, or -1 with `errno` set.
   * @param first  the address for the first datagram, which saves its copy. It has room for DATAGRAM_BYTES_MAX
   */
  read(fd: number, first: number, slots: number): number {
    const headers = this.#headers
    const { words, long, low } = headers
    for (let slot = 0; slot < this.#filled; slot++) {
      words[headers.at(slot, NAME_BYTES)] = 4 * NAME_WORDS
      words[headers.at(slot, CONTROL_BYTES) + low] = 4 * controlWords(long)
    }
    headers.put(headers.end, first)
    this.#filled = this.#libc.recvmmsg!(fd, headers.address, slots, MSG_DONTWAIT, 0)
    return this.#filled
  }

  lengthOf(slot: number): number {
    return this.words[this.#headers.at(slot, LENGTH)]
  }

  /** The index in `words` of the sender's address. */
  nameAt(slot: number): number {
    return this.#names + slot * NAME_WORDS
  }

  /** The datagram in any slot but the first. */
  bytesOf(slot: number): Uint8Array {
    const length = this.lengthOf(slot)
    if (this.#views[slot].length !== length)
      this.#views[slot] = this.#slots.subarray(slot * SLOT_BYTES, slot * SLOT_BYTES + length)
    return this.#views[slot]
  }

  /** How long ago the datagram reached its socket; 0 if it has no time stamp. */
  waitedMs(slot: number): number {
    const headers = this.#headers
    const { words, long, low } = headers
    const control = this.#controls + slot * controlWords(long) + low
    const bytes = 4 * controlWords(long)
    // The only other control message, that of UDP_GRO, is shorter and follows the time stamp.
    if (words[headers.at(slot, CONTROL_BYTES) + low] !== bytes || words[control] !== bytes) return 0
    this.#libc.clock_gettime(CLOCK_REALTIME, headers.address + 4 * this.#now)
    const then = control + long + 2
    const now = this.#now + low
    // Somebody may have set the clock back.
    return Math.max(0, 1_000 * ((words[now] - words[then]) | 0) + (words[now + long] - words[then + long]) / 1e6)
  }
}
