import type { CongestionControl } from './congestion-control.js'
import type { Allowance } from './rate-limit.js'

/** A stream sends in bulk while it requests at least two reports in this time. */
const BULK_MS = 1_000
const GRANT_BYTES_MAX = 2 ** 24

/** Everything besides flow control that holds the packets of a stream back. */
export class Throttle {
  /** Null: some receiver runs a release that sends no reports for congestion control. */
  congestion: CongestionControl | null = null
  /** Null: the member has no `bytesPerSecondMax`. */
  readonly allowance: Allowance | null
  /** The view is closing. All members wait for the last repairs, so `bytesPerSecondMax` does not apply to them. */
  isClosing = false
  /** As in `Path`. */
  isLinkLimited = false
  /** Every byte on the wire takes the place of one of a message. */
  areBytesScarce: boolean
  /**
   * How many bytes may leave without a call to `congestion`, and how many of them are left. So most packets cost one
   * comparison of small integers, and V8 need not compile the send path again whenever a number there changes its type.
   */
  #grantedBytes = 0
  #freeBytes = 0
  /** A packet of this turn requests a report. */
  #isRequesting = false
  /** When the last two turns with a request ended. */
  #requestedAtMs = Number.NEGATIVE_INFINITY
  #requestedBeforeMs = Number.NEGATIVE_INFINITY

  readonly #isLocal: boolean

  /** @param isLocal  all receivers are on this host, so trains reach them whole */
  constructor(allowance: Allowance | null, isLocal = false) {
    this.allowance = allowance
    this.#isLocal = isLocal
    this.areBytesScarce = allowance !== null
  }

  /** The round trip of the stream's packets; 0: it sends too little to measure one. */
  bulkRoundTripMs(nowMs: number): number {
    return nowMs - this.#requestedBeforeMs < BULK_MS ? this.congestion!.path.estimate.roundTripMs : 0
  }

  /** Whether another packet may be opened. */
  admitsPacket(): boolean {
    return this.#freeBytes > 0 || this.#askForPacket()
  }

  /** Whether a packet may leave without `beginTurn`: the grant covers it, and less than that has been used of it. */
  hasGranted(packetBytes: number): boolean {
    return this.#freeBytes > packetBytes && this.#grantedBytes - this.#freeBytes < packetBytes
  }

  #askForPacket(): boolean {
    this.#grant()
    return this.#askAllowance() && this.congestion?.admitsPacket() !== false
  }

  /** Whether to wake a writer that waits. */
  get isOpen(): boolean {
    return this.#askAllowance() && this.congestion?.isOpen !== false
  }

  /** When time alone lets a writer that waits continue; infinite: it does not wait for time. */
  get packetAtMs(): number {
    const { allowance, congestion } = this
    if (allowance?.admitsPacket === false) return allowance.deadlineMs
    // The refund of another stream may have admitted this one after its part of the turn.
    const grantAtMs = allowance?.deadlineMs ?? Number.POSITIVE_INFINITY
    return Math.min(grantAtMs, congestion?.packetAtMs ?? Number.POSITIVE_INFINITY)
  }

  /** When the next repair may leave. */
  repairAtMs(nowMs: number): number {
    const { allowance, congestion } = this
    if (allowance?.admitsRepair === false && !this.isClosing) {
      allowance.reserve()
      return allowance.deadlineMs
    }
    return congestion?.admitsRepair === false ? congestion.repairAtMs : nowMs
  }

  /** A packet of so many bytes follows the last one. Returns whether it requests a report on its arrival. */
  closing(bytes: number): boolean {
    if (bytes >= this.#freeBytes) return this.#charge(bytes)
    this.#freeBytes -= bytes
    return false
  }

  #charge(bytes: number): boolean {
    this.#settle()
    this.allowance?.spend(bytes)
    const isRequest = this.congestion?.closing(bytes) ?? false
    this.#isRequesting ||= isRequest
    return isRequest
  }

  /** Pays for what was used of the grant, and ends it. */
  #settle(): void {
    this.congestion?.spend(this.#grantedBytes - this.#freeBytes)
    this.#grantedBytes = this.#freeBytes = 0
  }

  /** Begins a grant. This must happen between two packets, and after `#settle`. */
  #grant(): void {
    if (this.allowance !== null) return
    this.#grantedBytes = this.#freeBytes = Math.min(this.congestion?.freeBytes ?? GRANT_BYTES_MAX, GRANT_BYTES_MAX) | 0
  }

  /** A packet of any stream was resent, to all members or to one. */
  repaired(bytes: number, isToAll: boolean): void {
    if (!this.isClosing) this.allowance?.spend(bytes, isToAll)
    this.congestion?.repaired(bytes)
  }

  /** @param isHeld  messages wait for a window */
  beginTurn(nowMs: number, isHeld: boolean): void {
    const { allowance, congestion } = this
    this.#settle()
    allowance?.refill(nowMs)
    congestion?.beginTurn(nowMs, isHeld)
    this.isLinkLimited = congestion?.path.isLinkLimited === true
    // Between hosts, a busy process pays for each packet more than padding would save it.
    this.areBytesScarce = allowance !== null || (this.#isLocal ? this.isLinkLimited : congestion?.path.isSlow === true)
  }

  /** The packets of the turn have left. */
  endTurn(nowMs: number): void {
    this.allowance?.endTurn()
    this.congestion?.sent(nowMs)
    if (!this.#isRequesting) return
    this.#isRequesting = false
    this.#requestedBeforeMs = this.#requestedAtMs
    this.#requestedAtMs = nowMs
  }

  /** Whether `bytesPerSecondMax` admits a packet. If not, the stream waits for its turn. */
  #askAllowance(): boolean {
    const { allowance } = this
    if (allowance === null || allowance.admitsPacket) return true
    allowance.reserve()
    return false
  }
}
