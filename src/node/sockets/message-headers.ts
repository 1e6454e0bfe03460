import { LITTLE, type Libc } from './native-socket.js'

/** The fields of a `struct mmsghdr`. Each takes one C `long`, whatever size that has. */
export const NAME = 0
export const NAME_BYTES = 1
export const VECTOR = 2
export const VECTORS = 3
export const CONTROL = 4
export const CONTROL_BYTES = 5
export const LENGTH = 7
const FIELDS = 8

/** The array of headers that recvmmsg(2) and sendmmsg(2) take, followed by room for what they point to. */
export class MessageHeaders {
  readonly words: Int32Array
  readonly address: number
  /** Words in a `long`, and the index of its lower half. */
  readonly long: number
  readonly low: number
  /** The index of the first word after the headers. */
  readonly end: number

  /** @param extraWords  the size of the room, given the words in a `long` */
  constructor(libc: Libc, count: number, extraWords: (long: number) => number) {
    this.long = libc.pointerBytes / 4
    this.low = LITTLE ? 0 : this.long - 1
    this.end = count * FIELDS * this.long
    this.words = new Int32Array(new ArrayBuffer(4 * (this.end + extraWords(this.long))))
    this.address = libc.addressOf(new Uint8Array(this.words.buffer))
  }

  /** The index of a field. An `int` is in that word. */
  at(header: number, field: number): number {
    return (header * FIELDS + field) * this.long
  }

  /** Writes a pointer or a size. */
  put(at: number, value: number): void {
    this.words[at + this.low] = value
    if (this.long === 2) this.words[at + 1 - this.low] = value / 2 ** 32
  }

  /** Writes a pointer to the word with index `to`. */
  point(at: number, to: number): void {
    this.put(at, this.address + 4 * to)
  }
}
