import { type Slab, SlabPool } from '../base/slab.js'
import type { Endpoint } from '../base/types.js'
import { HEADER_BYTES, LENGTH_AT } from '../wire/header.js'
import { TRAIN_BYTES_MAX } from '../wire/limits.js'
import { PREFIX_BYTES } from '../wire/packer.js'

/** libuv reads at most this many datagrams from a socket in a turn of the event loop. */
const TURN_DATAGRAMS = 32
/** dgram reads a datagram that was waiting within this time after the one before it. */
const TOGETHER_MS = 0.05
const SLAB_BYTES = 1 << 18
const SLABS_MAX = 64

type Deliver = (bytes: Uint8Array, from: Endpoint, slab: Slab | undefined, isLast: boolean) => void

/** V8 compiles slower code for functions that see both Uint8Array and Buffer. */
const plain = ({ buffer, byteOffset, length }: Buffer): Uint8Array => new Uint8Array(buffer, byteOffset, length)

/** Takes the datagrams that dgram reads from a socket, joins packets into trains, and infers whether more wait. */
export class DgramReceiver {
  /** The size of the group's packets. */
  packetBytes: number
  readonly #deliver: Deliver
  readonly #pool = new SlabPool(SLAB_BYTES, SLABS_MAX, bytes => new Uint8Array(bytes))
  #slab: Slab | undefined
  /** The train that is being joined: its sender, the size of its packets, and its place in the slab. */
  #from: Endpoint | undefined
  #fullBytes = 0
  #begin = 0
  #end = SLAB_BYTES
  /** Datagrams of this turn. */
  #count = 0
  #isTurnOpen = false
  #readAtMs = 0
  #backlogSinceMs: number | undefined

  constructor(packetBytes: number, deliver: Deliver) {
    this.packetBytes = packetBytes
    this.#deliver = deliver
  }

  get hasBacklog(): boolean {
    return this.#count >= TURN_DATAGRAMS || this.#backlogSinceMs !== undefined
  }

  /** For how long no turn has emptied the socket. */
  get backlogMs(): number {
    return this.#backlogSinceMs === undefined ? 0 : performance.now() - this.#backlogSinceMs
  }

  readonly onMessage = (buffer: Buffer, from: Endpoint): void => {
    const { length } = buffer
    const isShort = length < this.packetBytes - PREFIX_BYTES
    // dgram does not tell whether more is waiting. More usually follows a full packet, or two that came together.
    if (isShort && !this.#isTurnOpen && performance.now() - this.#readAtMs > TOGETHER_MS) {
      this.#count = 1
      this.#deliver(plain(buffer), from, undefined, true)
      this.#readAtMs = performance.now()
      return
    }
    this.#count++
    this.#openTurn()
    // Only whole packets are joined, so that a malformed datagram cannot take the next one with it.
    const isFull = !isShort && length >= HEADER_BYTES && buffer.readUInt16BE(LENGTH_AT) === length
    if (!isFull || !this.#continuesTrain(length, from)) this.#flush()
    if (isFull) this.#append(buffer, from)
    else this.#deliver(plain(buffer), from, undefined, false)
  }

  #continuesTrain(length: number, { address, port }: Endpoint): boolean {
    const fits = length === this.#fullBytes && this.#end - this.#begin + length <= TRAIN_BYTES_MAX
    return fits && port === this.#from?.port && address === this.#from.address
  }

  #append(packet: Uint8Array, from: Endpoint): void {
    if (this.#from === undefined) {
      if (SLAB_BYTES - this.#end < Math.max(TRAIN_BYTES_MAX, packet.length)) {
        this.#slab?.release()
        this.#slab = this.#pool.take()
        this.#end = 0
      }
      this.#from = from
      this.#fullBytes = packet.length
      this.#begin = this.#end
    }
    this.#slab!.bytes.set(packet, this.#end)
    this.#end += packet.length
  }

  #flush(isLast = false): void {
    const from = this.#from
    if (from === undefined) return
    this.#from = undefined
    this.#deliver(this.#slab!.bytes.subarray(this.#begin, this.#end), from, this.#slab, isLast)
  }

  #openTurn(): void {
    if (!this.#isTurnOpen) setImmediate(this.#endTurn)
    this.#isTurnOpen = true
  }

  readonly #endTurn = (): void => {
    const hasBacklog = this.#count >= TURN_DATAGRAMS
    this.#backlogSinceMs = hasBacklog ? (this.#backlogSinceMs ?? performance.now()) : undefined
    this.#count = 0
    this.#isTurnOpen = false
    if (hasBacklog) this.#openTurn()
    this.#flush(!hasBacklog)
  }
}
