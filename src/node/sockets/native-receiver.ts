import { type Slab, SlabPool } from '../../base/slab.js'
import type { Endpoint } from '../../base/types.js'
import { HEADER_BYTES, lengthOf } from '../../wire/header.js'
import { TRAIN_BYTES_MAX } from '../../wire/limits.js'
import { PREFIX_BYTES, strideBytesMin } from '../../wire/packer.js'
import type { InterfaceAddress } from '../addresses/interfaces.js'
import { BatchReader, DATAGRAM_BYTES_MAX, SLOTS } from './batch-reader.js'
import type { NativeSocket } from './native-socket.js'
import { PollPolicy } from './poll-policy.js'
import type { SocketWatcher } from './socket-watcher.js'
import { SourceAddresses } from './source-addresses.js'

const EINTR = 4
const EAGAIN = 11
/** A compromise: a reader that keeps one packet keeps its whole slab, but small slabs cost more allocations. */
const SLAB_BYTES = 4 * DATAGRAM_BYTES_MAX
/** Number of free slabs that are kept: enough for the packets of receive windows of some megabytes. */
const SLABS_MAX = 64
/** The most system calls before the event loop runs its timers and reads the other sockets. */
const CALLS_MAX = 32
/** A longer datagram is a batch by itself. The next few are read one by one, straight into the slab. */
const LONG_BYTES = 16_384
const LONG_READS = 8

export interface ReceiverEffects {
  /** As `NetworkHandler.datagram`. */
  deliver(bytes: Uint8Array, from: Endpoint, slab: Slab, isLast: boolean): void
  /** The system refuses to read or watch the socket in this way. Unread datagrams stay in it. */
  onRefused(): void
}

/**
 * Reads a socket in batches, into memory that is used again. A network card hands over packets one by one; this class
 * joins those of one sender into trains again, as UDP_GRO would.
 */
export class NativeReceiver {
  /** The size of the group's packets. */
  packetBytes: number
  readonly #socket: NativeSocket
  readonly #watcher: SocketWatcher
  readonly #effects: ReceiverEffects
  readonly #reader: BatchReader
  readonly #sources: SourceAddresses
  readonly #policy: PollPolicy
  /** Datagrams lie side by side in a slab. */
  readonly #pool = new SlabPool(SLAB_BYTES, SLABS_MAX, unfilled)
  #slab: Slab | null = null
  #memory!: ArrayBufferLike
  #slabAddress!: number
  #slabAt = SLAB_BYTES
  /** The slots of the train that is being delivered. */
  #first = 0
  #last = 0
  #longReads = 0
  /** For the policy, of this wake-up or poll. */
  #bytes = 0
  #full = 0
  #endsFull = false
  #isStamping = false
  #isClosed = false

  constructor(
    socket: NativeSocket,
    watcher: SocketWatcher,
    { at, packetBytes, bufferBytes }: { at: InterfaceAddress; packetBytes: number; bufferBytes: number },
    effects: ReceiverEffects,
  ) {
    this.packetBytes = packetBytes
    this.#socket = socket
    this.#watcher = watcher
    this.#effects = effects
    this.#reader = BatchReader.of(socket.libc)
    this.#sources = new SourceAddresses(at)
    this.#policy = new PollPolicy(bufferBytes)
  }

  get isPolling(): boolean {
    return this.#policy.isPolling
  }

  start(): void {
    this.#watcher.start(
      () => this.#read(),
      () => this.#giveUp(),
    )
  }

  /** An answer is awaited, which must not wait for a poll. */
  hurry(nowMs: number): void {
    this.#policy.watch(nowMs)
    this.#watcher.poll(false)
  }

  /** How long that packet of the train that is being delivered has waited. The system stamps only from now on. */
  waitedMs(packet: number): number {
    if (this.#isClosed) return 0
    if (!this.#isStamping) this.#socket.stampArrivals()
    this.#isStamping = true
    return this.#reader.waitedMs(Math.min(this.#first + packet, this.#last))
  }

  /** After this the descriptor is not used again. */
  close(): void {
    this.#isClosed = true
    this.#watcher.close()
  }

  #read(): void {
    const policy = this.#policy
    this.#bytes = this.#full = 0
    this.#endsFull = false
    // A delivery can close the port.
    for (let calls = 0; calls < CALLS_MAX && this.#readBatch() && !this.#isClosed; calls++);
    if (this.#full === 0 && !policy.isPolling) return
    policy.read(this.#bytes, this.#full, this.#endsFull, performance.now())
    this.#watcher.poll(policy.isPolling)
  }

  /** Returns whether more datagrams may be waiting. */
  #readBatch(isRetry = false): boolean {
    if (SLAB_BYTES - this.#slabAt < DATAGRAM_BYTES_MAX) this.#renewSlab()
    const slots = this.#longReads > 0 ? 1 : SLOTS
    const count = this.#reader.read(this.#socket.fd, this.#slabAddress + this.#slabAt, slots)
    if (count < 0) {
      const errno = this.#socket.libc.errno()
      if (errno === EAGAIN || errno === EINTR) return false
      // An error that was pending at the socket is reported only once.
      if (!isRetry) return this.#readBatch(true)
      this.#giveUp()
      return false
    }
    if (this.#longReads > 0) this.#longReads--
    for (let slot = 0; slot < count && !this.#isClosed; slot = this.#last + 1) this.#deliverTrain(slot, count, slots)
    return count === slots
  }

  /** Delivers the datagram in slot `first`, and those after it that continue it as a train. */
  #deliverTrain(first: number, count: number, slots: number): void {
    const reader = this.#reader
    const { words } = reader
    const firstBytes = reader.lengthOf(first)
    if (first > 0) {
      if (SLAB_BYTES - this.#slabAt < DATAGRAM_BYTES_MAX) this.#renewSlab()
      this.#slab!.bytes.set(reader.bytesOf(first), this.#slabAt)
    }
    const slab = this.#slab!
    const at = this.#slabAt
    const name = reader.nameAt(first)
    const packetBytes = firstBytes < strideBytesMin(this.packetBytes) ? 0 : lengthOf(slab.bytes, at)
    let last = first
    let length = firstBytes
    // Only whole packets are joined, so that a malformed datagram cannot take the next one with it.
    for (let lastBytes = firstBytes; lastBytes === packetBytes && lastBytes > 0 && last + 1 < count; last++) {
      lastBytes = reader.lengthOf(last + 1)
      if (lastBytes > packetBytes || length + lastBytes > TRAIN_BYTES_MAX) break
      if (!this.#sources.isSame(words, name, words, reader.nameAt(last + 1))) break
      const next = reader.bytesOf(last + 1)
      if (!isPacket(next)) break
      slab.bytes.set(next, at + length)
      length += lastBytes
    }
    const isFull = packetBytes >= this.packetBytes - PREFIX_BYTES
    this.#endsFull = isFull && firstBytes <= LONG_BYTES && length % packetBytes === 0
    if (isFull) this.#full += last - first + (this.#endsFull ? 1 : 0)
    this.#bytes += length
    if (firstBytes > LONG_BYTES && firstBytes !== packetBytes) this.#longReads = LONG_READS
    this.#first = first
    this.#last = last
    // The next datagram begins at a multiple of 8 bytes, because aligned memory is cheaper to read.
    this.#slabAt = (at + length + 7) & ~7
    const from = this.#sources.endpointOf(words, name)
    this.#effects.deliver(new Uint8Array(this.#memory, at, length), from, slab, last + 1 === count && count < slots)
  }

  #renewSlab(): void {
    this.#slab?.release()
    this.#slab = this.#pool.take()
    this.#memory = this.#slab.bytes.buffer
    this.#slabAddress = this.#socket.libc.addressOf(this.#slab.bytes)
    this.#slabAt = 0
  }

  #giveUp(): void {
    this.close()
    this.#effects.onRefused()
  }
}

const isPacket = (bytes: Uint8Array): boolean => bytes.length >= HEADER_BYTES && lengthOf(bytes, 0) === bytes.length

/** A plain Uint8Array, because V8 compiles slower code for functions that see both it and Buffer. */
const unfilled = (bytes: number): Uint8Array => new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer)
