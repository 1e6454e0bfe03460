import { PARITY_SPAN } from '../../wire/parity.js'
import { distance } from '../../wire/seqno.js'

/** In a larger view most NACKs are suppressed, so a sender cannot tell which packets may share a parity packet. */
export const PARITY_MEMBERS_MAX = 250
/** Repairs wait once this many members have requested packets within RECENT_PACKETS. */
const REQUESTERS_MIN = 6
const RECENT_PACKETS = 4 * PARITY_SPAN
const HOLD_MS_MAX = 40
/** The estimate of how late requests come rises and falls by these steps, so about one in twenty is later. */
const LAG_RISE = 4
const LAG_FALL = 0.2

/** Decides how long the first repairs of a member's own packets wait for partners in a parity packet. */
export class ParityHold {
  /** The time between two packets while a link is the limit, and otherwise 0. */
  packetMs = 0
  /** The last members that have requested packets, with the stream's last packet at the time. */
  #requests: { readonly requester: number; readonly last: number }[] = []
  /** How many packets leave between a packet and the first request for it. */
  #lag = PARITY_SPAN

  /** Notes a NACK. Returns whether so many members lose packets that its repairs will probably find partners. */
  decideHold(requester: number, last: number): boolean {
    if (this.packetMs === 0) return false
    const others = this.#requests.filter(
      each => each.requester !== requester && distance(last, each.last) <= RECENT_PACKETS,
    )
    this.#requests = [{ requester, last }, ...others].slice(0, REQUESTERS_MIN)
    return this.#requests.length === REQUESTERS_MIN
  }

  /**
   * Measures the lag. Later requests for a packet must not count: members repeat them while the repair waits, so each
   * wait would lengthen the next.
   * @param age  how many packets have followed the requested one
   */
  onFirstRequest(age: number): void {
    this.#lag += age > this.#lag ? LAG_RISE : -LAG_FALL
  }

  /** The time until all possible partners of a packet have been requested. @param age  how many have followed it */
  msFor(age: number): number {
    return Math.max(0, Math.min((PARITY_SPAN + this.#lag - age) * this.packetMs, HOLD_MS_MAX))
  }
}
