import { distance } from '../../../wire/seqno.js'
import { CongestionControl, type CongestionControlOptions } from '../../congestion/congestion-control.js'
import type { SentPackets } from '../../congestion/flight.js'
import type { ByzantineReport } from '../messages.js'
import { aheadOf } from './packets.js'
import type { QuorumReports } from './quorum-reports.js'

/** How long a full window waits for reports before the sender requests them again. The time doubles. */
const PROBE_MS_MIN = 2
const PROBE_MS_MAX = 50

type StreamOptions = Omit<CongestionControlOptions, 'packets' | 'receivers' | 'bufferBytes' | 'isCrashTolerant'>

/** The numbered DATA packets from this member to all others or to one, and the congestion control on their reports. */
export class PacketStream implements SentPackets {
  packedBytes = 0
  readonly control: CongestionControl
  /** False while too few receivers report. The stream then has no numbers, and admits everything. */
  isControlled = true
  readonly #reports: QuorumReports
  #count = 0
  /** The length of the stream after each packet, from the last one that was seen. */
  readonly #ends = [0]
  #probeAtMs = Number.POSITIVE_INFINITY
  /** The number of probes since the last progress. */
  #probes = 0

  constructor(reports: QuorumReports, options: StreamOptions, bufferBytes: () => number) {
    this.#reports = reports
    this.control = new CongestionControl({
      ...options,
      packets: this,
      receivers: 1,
      isCrashTolerant: false,
      // Members come and go while a stream lasts.
      get bufferBytes() {
        return bufferBytes()
      },
    })
  }

  get last(): number {
    return this.#count | 0
  }

  /** How many packets the receivers have missed. */
  get missed(): number {
    return this.#reports.missed
  }

  /** When a sender that waits should try again. */
  get deadlineMs(): number {
    return this.isControlled ? Math.min(this.#probeAtMs, this.control.packetAtMs) : Number.POSITIVE_INFINITY
  }

  bytesUpTo(seq: number): number {
    return this.#ends[this.#ends.length - 1 - distance(this.last, seq)]
  }

  admit(): boolean {
    return !this.isControlled || this.control.admitPacket()
  }

  /** Numbers a packet. Returns whether it requests a report. */
  add(bytes: number): boolean {
    const isRequest = this.#spend(bytes)
    this.#number()
    return isRequest
  }

  /** Numbers an empty packet that requests a report. */
  addRequest(): void {
    this.control.flight.request()
    this.#number()
  }

  /** Counts bytes that take the same path without a number. Returns whether an empty request must follow them. */
  carry(bytes: number): boolean {
    const isRequest = this.isControlled && this.#spend(bytes)
    if (isRequest) this.#number()
    return isRequest
  }

  /** Reports do not say how long their hosts have delayed them, because a liar could hide a queue that way. */
  onReport(rank: number, { seen, missed }: ByzantineReport, nowMs: number): void {
    const reports = this.#reports
    if (!reports.add(rank, this.#count - aheadOf(this.last, seen), missed, this.#count)) return
    this.control.flight.onReport(0, reports.seen | 0, { missed: reports.missed | 0 }, nowMs)
    this.#ends.splice(0, this.#ends.length - 1 - (this.#count - reports.seen))
    this.#probeAtMs = Number.POSITIVE_INFINITY
    this.#probes = 0
  }

  beginTurn(nowMs: number): void {
    this.isControlled = this.#reports.areAvailable
    if (this.isControlled) this.control.beginTurn(nowMs, true)
  }

  /**
   * Returns whether an empty request is due, because a request or its reports may be lost.
   * @param hasData  whether data is waiting to be sent
   */
  endTurn(hasData: boolean, nowMs: number): boolean {
    const { control } = this
    const isStalled = hasData && this.isControlled && control.awaitsReports
    const isDue = isStalled && nowMs >= this.#probeAtMs
    // Further probes repeat the number of the first, so that a silent receiver costs no memory.
    if (isDue && this.#probes++ === 0) this.addRequest()
    if (!isStalled) this.#probeAtMs = Number.POSITIVE_INFINITY
    else if (isDue || this.#probeAtMs === Number.POSITIVE_INFINITY)
      this.#probeAtMs = nowMs + Math.min(Math.max(PROBE_MS_MIN, control.reportsMs) * 2 ** this.#probes, PROBE_MS_MAX)
    control.onSent(nowMs)
    return isDue
  }

  #spend(bytes: number): boolean {
    const isRequest = this.control.onPacketClosed(bytes)
    this.packedBytes += bytes
    return isRequest
  }

  #number(): void {
    this.#count++
    this.#ends.push(this.packedBytes)
  }
}
