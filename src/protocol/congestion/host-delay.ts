/** The `promptAtMs` of a report that answers no request, and so yields no round-trip sample. */
export const UNTIMED = Number.NEGATIVE_INFINITY

/**
 * Takes the time that requests and reports spend in the hosts out of their round trip, as QUIC's ACK delay does. What
 * remains is the delay of the network, however long the processes wait for a processor.
 */
export class HostDelay {
  /** The position of the current packet in its datagram. The packets of a train may have arrived at different times. */
  packet = 0
  readonly #waitedMs: (packet: number) => number

  /** @param waitedMs  how long a packet of the datagram that is being read has waited in its socket */
  constructor(waitedMs: (packet: number) => number = () => 0) {
    this.#waitedMs = waitedMs
  }

  /** When the packet that is being read reached this host. */
  arrivedAtMs(nowMs: number): number {
    return nowMs - this.#waitedMs(this.packet)
  }

  /**
   * When the report that is being read would have arrived if its sender had answered at once.
   * @param waitedMs  how long the request has waited there, according to the report
   */
  promptAtMs(waitedMs: number | null | undefined, nowMs: number): number {
    const isTimed = waitedMs != null && waitedMs >= 0 && waitedMs < Number.POSITIVE_INFINITY
    return isTimed ? this.arrivedAtMs(nowMs) - waitedMs : UNTIMED
  }
}
