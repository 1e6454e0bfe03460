import { type Slab, SlabPool } from '../slab.js'
import type { Endpoint } from '../types.js'
import { canonical, type InterfaceAddress, scoped } from './interfaces.js'
import type { NativeSocket } from './native-socket.js'

/*
 * dgram allocates 64 KB for each datagram, fills them with zeros, and copies the datagram into a second allocation.
 * That costs more than the system's own work. So dgram reads only the first datagram of a burst, which wakes this
 * process; `drain` reads the others by FFI into memory that is used again.
 */
const MSG_DONTWAIT = 0x40
const DATAGRAM_BYTES_MAX = 65536
/** A compromise: a reader that keeps one packet keeps its whole slab, but small slabs cost more allocations. */
const SLAB_BYTES = 4 * DATAGRAM_BYTES_MAX
/** Number of free slabs that are kept: enough for the packets of receive windows of some megabytes. */
const SLABS_MAX = 64
/** Number of datagrams read in one burst. */
const BURST_MAX = 32
/**
 * How long bursts may follow each other in one turn of the event loop. libuv begins up to 32 of them before it runs a
 * timer. Their thousand datagrams would delay heartbeats by hundreds of milliseconds on a busy host, or before V8 has
 * optimized the code. A limit that ordinary turns reach would double the cost of receiving: dgram reads the rest of its
 * 32, and allocates 64 KB for each.
 */
const TURN_MS_MAX = 150
const SENDERS_MAX = 1024
const SOCKADDR_BYTES_MAX = 28

export class NativeReceiver {
  closed = false
  readonly #socket: NativeSocket
  readonly #at: InterfaceAddress
  readonly #deliver: (bytes: Uint8Array, from: Endpoint, slab: Slab) => void
  /** Datagrams lie side by side in a slab. */
  readonly #pool = new SlabPool(SLAB_BYTES, SLABS_MAX, unfilled)
  #slab: Slab | null = null
  #memory!: ArrayBufferLike
  #slabAddress!: number
  #slabAt = SLAB_BYTES
  /** The system writes the sender's address here, and the length of the address behind it. */
  readonly #from = Buffer.from(new ArrayBuffer(32))
  readonly #fromLength = new Uint32Array(this.#from.buffer, SOCKADDR_BYTES_MAX, 1)
  readonly #fromAddress: number
  readonly #senders = new Map<string, Endpoint>()
  /** When the bursts of this turn must end; undefined: none of them was full. */
  #deadlineMs: number | undefined

  constructor(
    socket: NativeSocket,
    at: InterfaceAddress,
    deliver: (bytes: Uint8Array, from: Endpoint, slab: Slab) => void,
  ) {
    this.#socket = socket
    this.#at = at
    this.#deliver = deliver
    this.#fromAddress = socket.libc.addressOf(this.#from)
  }

  /** Reads and delivers the datagrams that wait in the socket, up to BURST_MAX; none if this turn has had its time. */
  drain(): void {
    if (this.#deadlineMs !== undefined && performance.now() > this.#deadlineMs) return
    const { libc, fd } = this.#socket
    const from = this.#fromAddress
    // A delivery can close the port. Then the descriptor may already belong to another file, and must not be read.
    for (let i = 0; i < BURST_MAX && !this.closed; i++) {
      if (SLAB_BYTES - this.#slabAt < DATAGRAM_BYTES_MAX) this.#renewSlab()
      this.#fromLength[0] = SOCKADDR_BYTES_MAX
      const at = this.#slabAt
      const room = SLAB_BYTES - at
      const length = libc.recvfrom(fd, this.#slabAddress + at, room, MSG_DONTWAIT, from, from + SOCKADDR_BYTES_MAX)
      if (length < 0) return // the socket is empty; a real failure is reported by dgram
      // The next datagram begins at a multiple of 8 bytes, because aligned memory is cheaper to read.
      this.#slabAt = (at + length + 7) & ~7
      this.#deliver(new Uint8Array(this.#memory, at, length), this.#sender(), this.#slab!)
    }
    this.#limitTurn()
  }

  #limitTurn(): void {
    if (this.#deadlineMs !== undefined) return
    this.#deadlineMs = performance.now() + TURN_MS_MAX
    setImmediate(() => {
      this.#deadlineMs = undefined
    })
  }

  #renewSlab(): void {
    this.#slab?.release()
    this.#slab = this.#pool.take()
    this.#memory = this.#slab.bytes.buffer
    this.#slabAddress = this.#socket.libc.addressOf(this.#slab.bytes)
    this.#slabAt = 0
  }

  #sender(): Endpoint {
    const key = this.#from.toString('latin1', 0, this.#fromLength[0])
    const known = this.#senders.get(key)
    if (known) return known
    if (this.#senders.size >= SENDERS_MAX) this.#senders.clear()
    const sender = endpointOf(this.#from, this.#at)
    this.#senders.set(key, sender)
    return sender
  }
}

/** A plain Uint8Array, because V8 compiles slower code for functions that see both it and Buffer. */
const unfilled = (bytes: number): Uint8Array => new Uint8Array(Buffer.allocUnsafeSlow(bytes).buffer)

function endpointOf(from: Buffer, at: InterfaceAddress): Endpoint {
  const port = from.readUInt16BE(2)
  if (at.family === 4) return { address: from.subarray(4, 8).join('.'), port }
  return { address: scoped(textOf(from.subarray(8, 24)), at), port }
}

function textOf(bytes: Buffer): string {
  const groups = Array.from({ length: 8 }, (_, i) => bytes.readUInt16BE(2 * i).toString(16))
  return canonical(groups.join(':'))
}
