import type { Round } from './controller.js'

/** Loss is judged over so many packets. */
const INTERVAL_PACKETS = 96
/** Intervals in a row that lose more than HEAVY show a policer once their loss rates add up to 1. */
const HEAVY = 0.2
/** No path loses so much at random. */
const EXCESSIVE = 0.5
/** Under a limit, this much loss shows that the policer's rate has been reached. */
const LIGHT = 0.05
/** Loss below this part of the rate that has arrived before is not a policer's. */
const DISPROVED = 0.6
/** Loss behind a longer queue is that queue's overflow. A policer drops packets without delaying any. */
const QUEUE_MS_MAX = 20
/** Bounds on the step by which a limit rises. Each one is twice as large as the last. */
const STEP_MIN = 1 / 64
const STEP_MAX = 1 / 2
/** A limit ends once it is so many times the rate of the sender. */
const UNUSED = 4
/** 100 kbit/s. */
const BYTES_PER_MS_MIN = 12.5

const NONE = Number.POSITIVE_INFINITY

/**
 * Finds the rate of a policer, which drops what exceeds a rate without queueing it. The round trip then stays short, so
 * even the smallest window can be many times too fast. Under lasting heavy loss, the sender limits itself to the rate
 * that has arrived. It raises the limit in growing steps until packets are lost again, or the policer is gone.
 */
export class PolicerLimit {
  /** The limit; infinite: there is no sign of a policer. */
  bytesPerMs = NONE
  #interval = { sent: 0, lost: 0, bytes: 0, ms: 0, hasRested: false }
  #evidence = 0
  /** The rate that arrived when the policer was found. */
  #foundBytesPerMs = 0
  #step = STEP_MIN
  #hasRisen = false

  /**
   * @param queueMs  how long the round's quickest packet has waited in queues
   * @param isWindowSmall  a smaller window cannot end the loss
   */
  endRound({ sent, lost, sentBytes, durationMs, hasRested }: Round, queueMs: number, isWindowSmall: boolean): void {
    if (!Number.isFinite(durationMs)) return
    const interval = this.#interval
    interval.sent += sent
    interval.lost += queueMs > QUEUE_MS_MAX ? 0 : lost
    interval.hasRested ||= hasRested
    interval.bytes += sentBytes
    interval.ms += durationMs
    if (interval.sent < INTERVAL_PACKETS) return
    this.#interval = { sent: 0, lost: 0, bytes: 0, ms: 0, hasRested: false }
    const [lossRate, bytesPerMs] = [interval.lost / interval.sent, interval.bytes / Math.max(1, interval.ms)]
    if (this.bytesPerMs !== NONE) return this.#follow(lossRate, bytesPerMs)
    // A feed that keeps up wastes little, and a limit would only delay it for all receivers.
    const isHeavy = !interval.hasRested && lossRate > (isWindowSmall ? HEAVY : EXCESSIVE)
    this.#evidence = isHeavy ? this.#evidence + lossRate : 0
    if (this.#evidence < 1) return
    this.#evidence = 0
    this.#lower(lossRate, bytesPerMs)
    this.#foundBytesPerMs = this.bytesPerMs
  }

  #follow(lossRate: number, sentBytesPerMs: number): void {
    const { bytesPerMs } = this
    if (lossRate <= LIGHT) {
      this.bytesPerMs = bytesPerMs > UNUSED * sentBytesPerMs ? NONE : bytesPerMs * (1 + this.#step)
      this.#step = Math.min(2 * this.#step, STEP_MAX)
      this.#hasRisen = true
    } else if (lossRate < EXCESSIVE && bytesPerMs < DISPROVED * this.#foundBytesPerMs) this.bytesPerMs = NONE
    else {
      this.#lower(lossRate, bytesPerMs)
      if (lossRate >= EXCESSIVE) this.#foundBytesPerMs = this.bytesPerMs
    }
  }

  /** Heavy loss also loses reports, and the waits for them make the rate seem too low. So the limit rises faster. */
  #lower(lossRate: number, bytesPerMs: number): void {
    this.bytesPerMs = Math.max(BYTES_PER_MS_MIN, bytesPerMs * (1 - lossRate))
    // Until the limit has risen, a loss may still be that of the packets before it.
    this.#step = Math.max(this.#hasRisen ? STEP_MIN : this.#step, lossRate ** 2 / 2)
    this.#hasRisen = false
  }
}
