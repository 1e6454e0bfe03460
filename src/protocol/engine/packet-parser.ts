import type { Slab } from '../../base/slab.js'
import type { Endpoint } from '../../base/types.js'
import {
  ARRIVAL_REQUEST,
  CONTROL,
  CORRUPT,
  DATA,
  DROP_CAUSES,
  FOREIGN,
  flagsOf,
  kindOf,
  lengthOf,
  OK,
  OTHER_VERSION,
  TELL,
  validateHeader,
  versionOf,
} from '../../wire/header.js'
import { Train } from '../../wire/train.js'
import type { HostDelay } from '../congestion/host-delay.js'
import { type Counters, countDrop } from '../contract/counters.js'

export interface PacketParserOptions {
  readonly groupTag: number
  /** Size of the packets of a train. */
  packetBytes(): number
  readonly counters: Counters
  /** Receives the position of the packet to timestamp: a train's last report request, or a packet of another kind. */
  readonly hostDelay: Pick<HostDelay, 'packet'>
  /** Whether this incarnation continues. One packet of a datagram may end it. */
  isOpen(): boolean
  /**
   * A packet that begins a train, or that belongs to no stream, arrived from `from`. Returns false if its sender must
   * not send such packets.
   */
  onPacket(bytes: Uint8Array, at: number, from: Endpoint): boolean
  /** The train object is used again after this call. */
  onData(train: Train): void
  onControl(bytes: Uint8Array, at: number, from: Endpoint): void
  onParity(bytes: Uint8Array, at: number, from: Endpoint): void
  /** Like `onData`, for a direct stream. */
  onTell(train: Train, from: Endpoint): void
  /** A packet of another group, or of another program. */
  onForeign(bytes: Uint8Array, at: number, end: number, from: Endpoint): void
  /** A process of this group's name sent a packet of another protocol version. */
  onOtherVersion(version: number, from: Endpoint): void
}

/**
 * Checks the packets of each datagram, and passes them on by kind; consecutive packets of one stream as one train.
 * Malformed packets are counted and dropped.
 */
export class PacketParser {
  readonly #options: PacketParserOptions
  readonly #train = new Train()

  constructor(options: PacketParserOptions) {
    this.#options = options
  }

  /** Takes a packet or a train of packets, which lies in `slab`. */
  take(datagram: Uint8Array, slab: Slab, from: Endpoint): void {
    const { counters, hostDelay } = this.#options
    const { bytes } = slab
    // As a signed 32-bit integer: V8 would otherwise allocate an object for each call, and calculate with
    // floating-point numbers.
    const groupTag = this.#options.groupTag | 0
    const begin = (datagram.byteOffset - bytes.byteOffset) | 0
    const end = (begin + datagram.length) | 0
    const train = this.#train
    train.begin(slab)
    for (let at = begin, packet = 0; at < end; packet++) {
      const verdict = validateHeader(bytes, at, end, groupTag)
      if (verdict !== OK) {
        countDrop(counters, DROP_CAUSES[verdict])
        if (verdict === FOREIGN) this.#options.onForeign(bytes, at, end, from)
        if (verdict === OTHER_VERSION) this.#options.onOtherVersion(versionOf(bytes, at), from)
        // In a train the next packet begins where the kernel would split it, whatever length a corrupt packet claims.
        if (verdict !== CORRUPT) break
        at += this.#options.packetBytes()
        continue
      }
      counters.packetsIn++
      const kind = kindOf(bytes, at)
      const isOfStream = kind === DATA || kind === TELL
      if (!isOfStream || train.count === 0 || !train.add(at)) {
        this.#flush(from)
        if (!this.#options.isOpen()) return
        // Not only for the first packet: an outsider may put a packet of another kind or view before forged data.
        if (!this.#options.onPacket(bytes, at, from)) return countDrop(counters, 'source')
        hostDelay.packet = packet
        if (isOfStream) train.add(at)
        else if (kind === CONTROL) this.#options.onControl(bytes, at, from)
        else this.#options.onParity(bytes, at, from)
      } else if (flagsOf(bytes, at) & ARRIVAL_REQUEST) hostDelay.packet = packet
      at += lengthOf(bytes, at)
      if (!isOfStream || at === end) continue
      const { count } = train
      at = train.extend(at, end)
      packet += train.count - count
      counters.packetsIn += train.count - count
    }
    this.#flush(from)
  }

  /** Passes on the packets that have been collected. */
  #flush(from: Endpoint): void {
    const train = this.#train
    if (train.count === 0) return
    if (this.#options.isOpen()) {
      if (train.kind === DATA) this.#options.onData(train)
      else this.#options.onTell(train, from)
    }
    train.begin(train.slab)
  }
}
