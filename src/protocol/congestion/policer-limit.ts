import type { Round } from './controller.js'

/** The loss rate is measured over intervals of this many packets. */
const INTERVAL_PACKETS = 96
/** Consecutive intervals above this loss rate indicate a policer, once their loss rates add up to 1. */
const HEAVY = 0.2
/** A loss rate that is too high to be random. */
const EXCESSIVE = 0.5
/** While the rate is capped, loss above this shows that the cap has reached the policer's rate. */
const LIGHT = 0.05
/** If loss persists below this fraction of the policer's supposed rate, there is no policer. */
const DISPROVED = 0.6
/**
 * With more queueing delay than this, loss is an overflow. A policer drops packets without delaying any
 * (delay-controller.test.ts).
 */
const QUEUE_MS_MAX = 20
/** Bounds on the step by which a limit rises. Each one is twice as large as the last. */
const STEP_MIN = 1 / 64
const STEP_MAX = 1 / 2
/** The cap is lifted once it is this many times the sending rate. */
const UNUSED = 4
/**
 * The least share of the rate that one step keeps. A port that overflows can drop a whole interval
 * (delay-controller.test.ts).
 */
const KEPT_MIN = 1 / 8
/** 100 kbit/s. */
const BYTES_PER_MS_MIN = 12.5

const NONE = Number.POSITIVE_INFINITY

/**
 * Finds the rate of a policer, which drops what exceeds a rate without queueing it. The round trip then stays short, so
 * even the smallest window can be many times too fast. Under lasting heavy loss, the sender limits itself to the rate
 * that has arrived. It raises the limit in growing steps until packets are lost again, or the policer is gone.
 */
export class PolicerLimit {
  /** The cap on the sending rate, or Infinity if no policer has been detected. */
  bytesPerMs = NONE
  #interval = { sent: 0, lost: 0, bytes: 0, ms: 0, wasAppLimited: false }
  #evidence = 0
  /**
   * The loss rate that is suspect at a small window. It is raised while a loss lasts that a cap has not ended
   * (delay-controller.test.ts).
   */
  #heavy = HEAVY
  /** The delivery rate when the policer was detected. */
  #foundBytesPerMs = 0
  #step = STEP_MIN
  #hasRisen = false

  /**
   * @param queueMs  how long the round's quickest packet has waited in queues
   * @param isWindowSmall  a smaller window cannot end the loss. Otherwise only excessive loss is suspect, because a
   * path without a policer may lose 5 % of the packets in bursts (`loss5-bursts`)
   */
  endRound({ sent, lost, sentBytes, durationMs, wasAppLimited }: Round, queueMs: number, isWindowSmall: boolean): void {
    if (!Number.isFinite(durationMs)) return
    const interval = this.#interval
    interval.sent += sent
    interval.lost += queueMs > QUEUE_MS_MAX ? 0 : lost
    interval.wasAppLimited ||= wasAppLimited
    interval.bytes += sentBytes
    interval.ms += durationMs
    if (interval.sent < INTERVAL_PACKETS) return
    this.#interval = { sent: 0, lost: 0, bytes: 0, ms: 0, wasAppLimited: false }
    const [lossRate, bytesPerMs] = [interval.lost / interval.sent, interval.bytes / Math.max(1, interval.ms)]
    if (this.bytesPerMs !== NONE) return this.#follow(lossRate, bytesPerMs)
    if (lossRate <= LIGHT) this.#heavy = HEAVY
    // An application-limited sender wastes little, and a cap would only delay its messages for all receivers. For
    // example, it sends two bursts a second, and one receiver is behind a policer (`bursts-policer`).
    const isHeavy = !interval.wasAppLimited && lossRate > (isWindowSmall ? this.#heavy : EXCESSIVE)
    // One interval is never enough, because a single burst can take all of it (delay-controller.test.ts).
    this.#evidence = isHeavy ? this.#evidence + Math.min(lossRate, EXCESSIVE) : 0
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
    } else if (lossRate < EXCESSIVE && bytesPerMs < DISPROVED * this.#foundBytesPerMs) {
      this.bytesPerMs = NONE
      this.#heavy = EXCESSIVE
    } else {
      this.#lower(lossRate, bytesPerMs)
      // The policer has become stricter, so a low cap does not disprove it (delay-controller.test.ts).
      if (lossRate >= EXCESSIVE) this.#foundBytesPerMs = this.bytesPerMs
    }
  }

  /**
   * Lowers the cap. Under heavy loss, lost reports make the rate seem too low, so the next step up is larger. This
   * matters when a policer limits one follower to a tenth of the link's rate (`policer-followers`).
   */
  #lower(lossRate: number, bytesPerMs: number): void {
    this.bytesPerMs = Math.max(BYTES_PER_MS_MIN, bytesPerMs * Math.max(KEPT_MIN, 1 - lossRate))
    // Keep the step until the cap has risen once: in that scenario, the loss may concern packets that were sent before
    // the cap.
    this.#step = Math.max(this.#hasRisen ? STEP_MIN : this.#step, lossRate ** 2 / 2)
    this.#hasRisen = false
  }
}
