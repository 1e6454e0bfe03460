import type { CongestionControl } from './congestion-control.js'
import type { Allowance } from './rate-limit.js'

/** A stream sends in bulk while it requests at least two reports in this time. */
const BULK_MS = 1_000
const GRANT_BYTES_MAX = 2 ** 24
const SHORT_PADDING_BYTES = 128

/** Combines the limits on a stream other than flow control: congestion control and `bytesPerSecondMax`. */
export class Throttle {
  /** Null: the stream has no receiver but this member. */
  congestion: CongestionControl | null = null
  /** Null: the member has no `bytesPerSecondMax`. */
  readonly allowance: Allowance | null
  /** The view is closing. All members wait for the last repairs, so `bytesPerSecondMax` does not apply to them. */
  isClosing = false
  /** As in `Path`. */
  isLinkLimited = false
  /** Whether bandwidth is the bottleneck, so that padding and duplicate repairs would displace messages. */
  isBandwidthLimited: boolean
  /**
   * The grant: how many bytes may be sent without calling `congestion`, and how many of them remain. Most packets thus
   * cost one comparison of small integers, and V8 does not deoptimize the send path when a number changes its type.
   */
  #grantedBytes = 0
  #freeBytes = 0
  /** A packet of this turn requests a report. */
  #isRequesting = false
  /** When the last two turns with a request ended. */
  #requestedAtMs = Number.NEGATIVE_INFINITY
  #requestedBeforeMs = Number.NEGATIVE_INFINITY

  readonly isLocal: boolean

  /** @param isLocal  all receivers are on this host, so trains reach them whole */
  constructor(allowance: Allowance | null, isLocal = false) {
    this.allowance = allowance
    this.isLocal = isLocal
    this.isBandwidthLimited = allowance !== null
  }

  /** The stream's smoothed round trip, or 0 if it sends too little to measure one. */
  bulkRoundTripMs(nowMs: number): number {
    return nowMs - this.#requestedBeforeMs < BULK_MS ? this.congestion!.path.estimate.roundTripMs : 0
  }

  /** Returns whether another packet may be opened. Begins a new grant if the last one is used up. */
  admitPacket(): boolean {
    return this.#freeBytes > 0 || this.#askForPacket()
  }

  /** Whether a packet may be sent without `beginTurn`: the grant covers it, and is used by less than one packet. */
  hasGranted(packetBytes: number): boolean {
    return this.#freeBytes > packetBytes && this.#grantedBytes - this.#freeBytes < packetBytes
  }

  /** Whether to pad that many bytes rather than split a message. Within one host, a few always cost less. */
  affordsPadding(bytes: number): boolean {
    return !this.isBandwidthLimited || (this.isLocal && this.allowance === null && bytes <= SHORT_PADDING_BYTES)
  }

  onViewClosing(): void {
    this.isClosing = true
  }

  #askForPacket(): boolean {
    this.#grant()
    return this.#askAllowance() && this.congestion?.admitPacket() !== false
  }

  /** Returns whether to wake a blocked writer. One that waits for `bytesPerSecondMax` reserves its turn. */
  pollOpen(): boolean {
    return this.#askAllowance() && this.congestion?.isOpen !== false
  }

  /** When pacing or the rate limit next admits a packet, or Infinity if the sender is not waiting for either. */
  get packetAtMs(): number {
    const { allowance, congestion } = this
    if (allowance?.admitsPacket === false) return allowance.deadlineMs
    // Another stream's refund may have unblocked this one after it was served in this turn.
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

  /** Accounts for a new packet. Returns whether it should request a report. */
  onPacketClosed(bytes: number): boolean {
    if (bytes >= this.#freeBytes) return this.#charge(bytes)
    this.#freeBytes -= bytes
    return false
  }

  #charge(bytes: number): boolean {
    this.#settle()
    this.allowance?.spend(bytes)
    const isRequest = this.congestion?.onPacketClosed(bytes) ?? false
    this.#isRequesting ||= isRequest
    return isRequest
  }

  /** Charges the used part of the grant to the pacer, and ends the grant. */
  #settle(): void {
    this.congestion?.spend(this.#grantedBytes - this.#freeBytes)
    this.#grantedBytes = this.#freeBytes = 0
  }

  /** Begins a grant. This must happen between two packets, and after `#settle`. */
  #grant(): void {
    if (this.allowance !== null) return
    this.#grantedBytes = this.#freeBytes = Math.min(this.congestion?.freeBytes ?? GRANT_BYTES_MAX, GRANT_BYTES_MAX) | 0
  }

  /** Accounts for a retransmission of any member's packet, to all members or to one. */
  onRepairSent(bytes: number, isToAll: boolean): void {
    if (!this.isClosing) this.allowance?.spend(bytes, isToAll)
    this.congestion?.onRepairSent(bytes)
  }

  /** @param isHeld  messages wait for a window */
  beginTurn(nowMs: number, isHeld: boolean): void {
    const { allowance, congestion } = this
    this.#settle()
    allowance?.refill(nowMs)
    congestion?.beginTurn(nowMs, isHeld)
    this.isLinkLimited = congestion?.path.isLinkLimited === true
    // Packets from another host arrive one by one, so even a CPU-bound receiver gains nothing from padding.
    this.isBandwidthLimited =
      allowance !== null || (this.isLocal ? this.isLinkLimited : congestion?.path.isSlow === true)
  }

  /** Called when the turn's packets have been sent. */
  endTurn(nowMs: number): void {
    this.allowance?.endTurn()
    this.congestion?.onSent(nowMs)
    if (!this.#isRequesting) return
    this.#isRequesting = false
    this.#requestedBeforeMs = this.#requestedAtMs
    this.#requestedAtMs = nowMs
  }

  /** Whether `bytesPerSecondMax` admits a packet. If not, reserves the next quantum. */
  #askAllowance(): boolean {
    const { allowance } = this
    if (allowance === null || allowance.admitsPacket) return true
    allowance.reserve()
    return false
  }
}
