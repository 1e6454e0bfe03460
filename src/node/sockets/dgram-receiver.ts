import { type Slab, SlabPool } from '../../base/slab.js'
import type { Endpoint } from '../../base/types.js'
import { HEADER_BYTES, LENGTH_AT } from '../../wire/header.js'
import { TRAIN_BYTES_MAX } from '../../wire/limits.js'
import { PREFIX_BYTES } from '../../wire/packer.js'

/** libuv reads at most this many datagrams from a socket in a turn of the event loop. */
const TURN_DATAGRAMS = 32
/** dgram reads a datagram that was waiting within this time after the one before it. */
const TOGETHER_MS = 0.05
/** So many turns read a full receive buffer of trains. */
const TURNS_MAX = 8
/** After a train from this host, more are expected for this long. */
const STREAM_MS = 1_000
/** A longer datagram is worth a call that frees it. */
const LONG_BYTES = 16_384
const SLAB_BYTES = 1 << 18
const SLABS_MAX = 64

type Deliver = (bytes: Uint8Array, from: Endpoint, slab: Slab | undefined, isLast: boolean) => void

/**
 * V8 compiles slower code for functions that see both Uint8Array and Buffer.
 *
 * Deno reads each datagram into 64 KiB of new memory, all of which a short message would keep alive. So a datagram
 * that does not fill its memory is copied.
 */
const plain = (bytes: Buffer): Uint8Array =>
  bytes.buffer.byteLength === bytes.length ? new Uint8Array(bytes.buffer) : new Uint8Array(bytes)

/** Frees the memory of a datagram now. Left to V8, trains would cause one major collection after another. */
function free({ buffer, length }: Buffer): void {
  if (buffer.byteLength === length) (buffer as ArrayBuffer).transfer(0)
}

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
  #turn = 0
  readonly #waiting: { readonly pass: () => void; readonly turn: number }[] = []
  #trainAtMs = Number.NEGATIVE_INFINITY
  #readAtMs = 0
  #backlogSinceMs: number | undefined

  constructor(packetBytes: number, deliver: Deliver) {
    this.packetBytes = packetBytes
    this.#deliver = deliver
  }

  get hasBacklog(): boolean {
    return this.#count >= TURN_DATAGRAMS || this.#backlogSinceMs !== undefined || this.#waiting.length > 0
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
    if (isShort) return this.#deliver(plain(buffer), from, undefined, false)
    this.#append(buffer, from)
    if (length > LONG_BYTES) free(buffer)
    if (isFull) return
    this.#trainAtMs = performance.now()
    this.#flush()
  }

  /**
   * Calls `pass` after the trains that may wait in this socket. A heartbeat from the other socket that overtook them
   * would make the member request them all again.
   */
  afterTrains(pass: () => void): void {
    if (this.#waiting.length === 0 && performance.now() - this.#trainAtMs > STREAM_MS) return pass()
    this.#waiting.push({ pass, turn: this.#turn + TURNS_MAX })
    this.#openTurn()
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
    this.#turn++
    const waiting = this.#waiting
    while (waiting.length > 0 && (!hasBacklog || waiting[0].turn <= this.#turn)) waiting.shift()!.pass()
  }
}
