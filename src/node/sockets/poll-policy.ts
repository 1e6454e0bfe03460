/** The policy decides once in this time. A stream that has lasted as long hardly notices another millisecond. */
const PERIOD_MS = 10
/** With fewer full packets than this in a millisecond, polls save no wake-ups. */
const PACKETS_PER_MS = 1.25
/** A stream may fall behind that rate by so many packets, before it counts as ended. */
const SLACK_PACKETS = 5
/** Polling is on trial for its first period, in which it must keep this share of the rate. */
const RATE_KEPT = 0.8
/** How long polling lasts until its next trial, and the longest time between two failed trials. */
const TRIAL_MS_MAX = 1_000
/** A poll may find this share of the receive buffer, which then has room for a timer that is some milliseconds late. */
const BUFFER_SHARE = 1 / 8
/** Above this rate, wake-ups find whole batches anyway. */
const BYTES_PER_MS_MAX = 262_144

/**
 * Decides whether to read a socket once a millisecond instead of waking for each packet, as Linux's NAPI does. A full
 * packet means that its sender has a backlog. So the socket is polled while full packets keep arriving, most polls end
 * in the middle of that stream, and the senders are not slowed down by the wait.
 */
export class PollPolicy {
  isPolling = false
  readonly #bytesPerMsMax: number
  /** A leaky bucket of full packets, and when it was last updated. */
  #packets = 0
  #readAtMs = Number.NEGATIVE_INFINITY
  /** Of the current period: its start, its bytes, and the reads that ended with a full packet less the others. */
  #periodAtMs = 0
  #bytes = 0
  #lead = 0
  /** The rate before the polls, while they are on trial; otherwise 0. */
  #watchedBytesPerMs = 0
  #trialAtMs = 0
  #backoffMs = PERIOD_MS

  constructor(receiveBufferBytes: number) {
    this.#bytesPerMsMax = Math.min(BUFFER_SHARE * receiveBufferBytes, BYTES_PER_MS_MAX)
  }

  /**
   * The socket was read. While it is watched, reads without full packets may be left out.
   * @param full  how many datagrams ended with a full packet
   * @param endsFull  whether the last one did
   */
  read(bytes: number, full: number, endsFull: boolean, nowMs: number): void {
    const sinceMs = nowMs - this.#readAtMs
    const packets = this.#packets + full - PACKETS_PER_MS * sinceMs
    this.#readAtMs = nowMs
    this.#packets = packets < 0 ? full : Math.min(packets, SLACK_PACKETS)
    if (packets < 0 || (this.isPolling && bytes > this.#bytesPerMsMax * Math.max(1, sinceMs))) return this.watch(nowMs)
    this.#bytes += bytes
    this.#lead += endsFull ? 1 : -1
    if (nowMs - this.#periodAtMs < PERIOD_MS) return
    const bytesPerMs = this.#bytes / (nowMs - this.#periodAtMs)
    if (this.isPolling) this.#review(bytesPerMs, nowMs)
    else if (nowMs >= this.#trialAtMs && bytesPerMs <= this.#bytesPerMsMax) {
      this.isPolling = true
      this.#watchedBytesPerMs = bytesPerMs
      this.#trialAtMs = nowMs + TRIAL_MS_MAX
    }
    this.#beginPeriod(nowMs)
  }

  /** Watches the socket for at least a period. */
  watch(nowMs: number): void {
    if (this.isPolling) this.#trialAtMs = nowMs
    this.isPolling = false
    this.#beginPeriod(nowMs)
  }

  #review(bytesPerMs: number, nowMs: number): void {
    const isHarmful = this.#lead <= 0 || bytesPerMs < RATE_KEPT * this.#watchedBytesPerMs
    this.#watchedBytesPerMs = 0
    this.#backoffMs = isHarmful ? Math.min(2 * this.#backoffMs, TRIAL_MS_MAX) : PERIOD_MS / 2
    this.isPolling = !isHarmful && nowMs < this.#trialAtMs
    if (isHarmful) this.#trialAtMs = nowMs + this.#backoffMs
  }

  #beginPeriod(nowMs: number): void {
    this.#periodAtMs = nowMs
    this.#bytes = this.#lead = 0
  }
}
