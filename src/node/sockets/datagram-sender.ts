import type { Socket } from 'node:dgram'
import { getSystemErrorName } from 'node:util'
import type { Endpoint } from '../../base/types.js'
import { textOf } from '../../wire/endpoints.js'
import { TRAIN_BYTES_MAX } from '../../wire/limits.js'
import { type InterfaceAddress, scoped } from '../addresses/interfaces.js'
import { RUNTIME } from '../process/runtime.js'
import { FanOut, type SocketAddress } from './fan-out.js'
import { MSG_DONTWAIT, type NativeSocket, sockaddr, sourceControl } from './native-socket.js'
import { QueueGauge } from './queue-gauge.js'

/** Errors by which the system refuses to cut trains: no checksum offload, or an MTU smaller than a packet. */
const TRAIN_REFUSED = new Set(['EIO', 'EINVAL', 'EMSGSIZE', 'EOPNOTSUPP', 'ENOTSUP'])
/** Errors by which the system reports a full send buffer. */
const FULL = new Set(['EAGAIN', 'ENOBUFS'])

/** How long trains to a destination are cut here after the system has refused one. */
const REFUSED_MS = 1_000
/** Datagrams that may wait in dgram for room in the send buffer: more than a window of full packets. */
export const QUEUED_MAX = 4096

/** The longest datagram within a host. macOS and the BSDs limit it by `net.inet.udp.maxdgram`. */
const localBytesMax = (): number => (['linux', 'win32'].includes(process.platform) ? TRAIN_BYTES_MAX : 9_216)

interface NativeDestination extends SocketAddress {
  /** Until then the trains to this destination are cut here; 0: the system cuts them. */
  refusedUntilMs: number
  /** Sends to this destination alone, if it has a control message. */
  alone?: FanOut<NativeDestination>
}

const isRefused = ({ refusedUntilMs }: NativeDestination): boolean =>
  refusedUntilMs > 0 && performance.now() < refusedUntilMs

/**
 * Sends packets and trains through one socket: by FFI if it is available, else by dgram, one packet a call. The system
 * cuts trains into packets. If it refuses a train, this class cuts those to the same destination for a second. One
 * destination with a small MTU must not slow down the sends to all others.
 */
export class DatagramSender {
  /** How the last train was sent: in one call, or packet by packet. */
  path: 'trains' | 'datagrams'
  closed = false
  /** Datagrams that the system or dgram accepted. */
  sent = 0
  /** Called when dgram has nothing left to send. */
  drained: (() => void) | undefined
  /** Datagrams in dgram's queue. */
  pending = 0
  readonly #socket: Socket
  readonly #native: NativeSocket | undefined
  readonly #at: InterfaceAddress
  readonly #onError: (error: Error) => void
  readonly #destinations = new WeakMap<Endpoint, NativeDestination>()
  readonly #fanOuts = new WeakMap<readonly Endpoint[], FanOut<NativeDestination>>()
  readonly #usesTrains: boolean
  /** Size of the datagrams into which the system cuts larger sends; 0: it cuts none. */
  #cutBytes: number
  #lastBytes: Uint8Array | undefined
  #lastAddress = 0
  /** Without FFI, a train to this address is one datagram, because it crosses no link. */
  readonly #localAddress: string | undefined
  #copies = new ArrayBuffer(0)
  #copiedBytes = 0
  readonly #gauge = new QueueGauge(() => performance.now())

  constructor(
    socket: Socket,
    native: NativeSocket | undefined,
    at: InterfaceAddress,
    packetBytes: number,
    trains: boolean,
    failed: (error: Error) => void,
  ) {
    this.#socket = socket
    this.#native = native
    this.#at = at
    this.#usesTrains = trains && (native?.beginCutting(packetBytes) ?? false)
    this.#cutBytes = this.#usesTrains ? packetBytes : 0
    this.path = this.#usesTrains ? 'trains' : 'datagrams'
    this.#onError = failed
    if (trains && !native) this.#localAddress = scoped(at.address, at)
  }

  /** Whether datagrams wait for the link, because the send buffer is full. */
  get isQueueLong(): boolean {
    return this.pending > 0 && this.#gauge.measure(this.#socket.getSendQueueCount(), this.pending) === 'long'
  }

  /**
   * Sends the bytes, or copies them: the caller may write to them again after the call.
   * @param packetBytes  size of the packets, if the bytes are a train
   */
  send(bytes: Uint8Array, offset: number, length: number, packetBytes: number, to: Endpoint): void {
    if (this.closed) return
    // Datagrams in dgram's queue are older, so they leave first.
    if (!this.#native || this.pending > 0) return this.#queueEach(bytes, offset, length, packetBytes, to)
    const destination = this.#destination(to)
    if (!this.#usesTrains || isRefused(destination)) return this.#sendEach(bytes, offset, length, packetBytes, to)
    this.#prepare(length, packetBytes)
    const code = this.#sendOne(bytes, offset, length, to)
    if (code === undefined || !TRAIN_REFUSED.has(code))
      return this.#settle(code, bytes, offset, length, packetBytes, to)
    destination.refusedUntilMs = performance.now() + REFUSED_MS
    this.#sendEach(bytes, offset, length, packetBytes, to)
  }

  /** Like `send`, to each endpoint of a list that does not change: in one system call, as far as that succeeds. */
  sendToAll(bytes: Uint8Array, offset: number, length: number, packetBytes: number, all: readonly Endpoint[]): void {
    const sent = all.length > 1 ? this.#fanOut(bytes, offset, length, packetBytes, all) : 0
    this.sent += sent
    for (let i = sent; i < all.length; i++) this.send(bytes, offset, length, packetBytes, all[i])
  }

  /** Returns the number of endpoints that were served. */
  #fanOut(bytes: Uint8Array, offset: number, length: number, packetBytes: number, all: readonly Endpoint[]): number {
    if (this.closed || this.pending > 0 || !this.#usesTrains) return 0
    let fanOut = this.#fanOuts.get(all)
    if (fanOut === undefined) {
      const destinations = all.map(to => this.#destination(to))
      fanOut = new FanOut(this.#native!, destinations)
      this.#fanOuts.set(all, fanOut)
    }
    if (fanOut.destinations.some(isRefused)) return 0
    this.#prepare(length, packetBytes)
    return fanOut.send(this.#addressOf(bytes) + offset, length)
  }

  /** Views have different packet sizes. A single packet must not be cut. */
  #prepare(length: number, packetBytes: number): void {
    const isTrain = length > packetBytes
    if (isTrain ? packetBytes !== this.#cutBytes : length > this.#cutBytes) this.#cutInto(packetBytes)
    if (isTrain) this.path = 'trains'
  }

  #sendEach(bytes: Uint8Array, offset: number, length: number, packetBytes: number, to: Endpoint): void {
    if (length > packetBytes) this.path = 'datagrams'
    // As long as the option is set, a system that cannot cut trains refuses single packets too.
    if (this.#cutBytes > 0) this.#cutInto(0)
    const end = offset + length
    for (let at = offset; at < end; at += packetBytes) {
      const part = Math.min(packetBytes, end - at)
      this.#settle(this.#sendOne(bytes, at, part, to), bytes, at, part, packetBytes, to)
    }
  }

  /** Returns the code of the system's error, if it did not accept the datagram. */
  #sendOne(bytes: Uint8Array, offset: number, length: number, to: Endpoint): string | undefined {
    const { libc, fd } = this.#native!
    const { bytes: address, pointer, alone } = this.#destination(to)
    const from = this.#addressOf(bytes) + offset
    const isSent = alone
      ? alone.send(from, length) > 0
      : libc.sendto(fd, from, length, MSG_DONTWAIT, pointer, address.length) >= 0
    if (!isSent) return getSystemErrorName(-libc.errno())
    this.sent++
    return undefined
  }

  /** Most sends come from the same slab as the one before, and asking for its address costs a call through FFI. */
  #addressOf(bytes: Uint8Array): number {
    if (bytes !== this.#lastBytes) {
      this.#lastBytes = bytes
      this.#lastAddress = this.#native!.libc.addressOf(bytes)
    }
    return this.#lastAddress
  }

  /** Queues the bytes if the send buffer was full, and reports any other error. */
  #settle(
    code: string | undefined,
    bytes: Uint8Array,
    offset: number,
    length: number,
    packetBytes: number,
    to: Endpoint,
  ): void {
    if (code === undefined) return
    if (FULL.has(code)) return this.#queueEach(bytes, offset, length, packetBytes, to)
    this.#refuse(code, to)
  }

  #refuse(code: string, to: Endpoint): void {
    this.#onError(Object.assign(new Error(`send ${code} ${textOf(to)}`), { code, syscall: 'send' }))
  }

  #queueEach(bytes: Uint8Array, offset: number, length: number, packetBytes: number, to: Endpoint): void {
    // The system would cut a queued packet that is longer than those of the last train, or refuse it if the MTU falls.
    if (this.#cutBytes > 0) this.#cutInto(0)
    const isWhole = to.address === this.#localAddress
    const step = isWhole ? packetBytes * Math.max(1, Math.floor(localBytesMax() / packetBytes)) : packetBytes
    const from = this.#copy(bytes.subarray(offset, offset + length))
    for (let at = 0; at < length; at += step) {
      if (this.#isQueueFull()) {
        this.#refuse('ENOBUFS', to)
        continue
      }
      this.pending++
      this.sent++
      const datagram = Buffer.from(this.#copies, from + at, Math.min(step, length - at))
      if (RUNTIME === 'bun') this.#sendDespiteRefusals(datagram, to)
      else this.#socket.send(datagram, to.port, to.address, this.#onDone)
    }
  }

  /**
   * When a datagram reaches a closed port, Bun fails the socket's next send, whatever its destination. So one dead peer
   * could starve the peer after it. Each refusal fails only one send, so the repetitions end.
   */
  #sendDespiteRefusals(datagram: Buffer, to: Endpoint): void {
    this.#socket.send(datagram, to.port, to.address, (error: NodeJS.ErrnoException | null) => {
      if (error?.code === 'ECONNREFUSED' && !this.closed) this.#sendDespiteRefusals(datagram, to)
      else this.#onDone(error)
    })
  }

  /** dgram may read the bytes after the caller has written to them again. Returns the offset of their copy. */
  #copy(bytes: Uint8Array): number {
    let at = this.pending === 0 ? 0 : this.#copiedBytes
    if (at + bytes.length > this.#copies.byteLength) {
      this.#copies = new ArrayBuffer(TRAIN_BYTES_MAX)
      at = 0
    }
    new Uint8Array(this.#copies).set(bytes, at)
    this.#copiedBytes = at + bytes.length
    return at
  }

  /** `pending` also counts datagrams that dgram has sent at once, until their callbacks run. */
  #isQueueFull(): boolean {
    return this.pending >= QUEUED_MAX && this.#socket.getSendQueueCount() >= QUEUED_MAX
  }

  #cutInto(packetBytes: number): void {
    this.#native!.cutSends(packetBytes)
    this.#cutBytes = packetBytes
  }

  readonly #onDone = (error: Error | null): void => {
    if (error) {
      this.sent--
      this.#onError(error)
    }
    this.#gauge.onDone()
    if (--this.pending === 0) this.drained?.()
  }

  #destination(to: Endpoint): NativeDestination {
    const known = this.#destinations.get(to)
    if (known) return known
    const { libc } = this.#native!
    const { family, scopeId } = this.#at
    const bytes = sockaddr(libc, { family, address: to.address, port: to.port, scopeId })
    // Once the host has lost its address, an IPv4 socket fails. An IPv6 socket would send these to the router.
    const isOwn = family === 6 && to.address === scoped(this.#at.address, this.#at)
    const control = isOwn && libc.sendmmsg ? sourceControl(libc, to.address) : undefined
    const destination: NativeDestination = { bytes, pointer: libc.addressOf(bytes), control, refusedUntilMs: 0 }
    if (control) destination.alone = new FanOut(this.#native!, [destination])
    this.#destinations.set(to, destination)
    return destination
  }
}
