import { messageOf } from '../../base/errors.js'
import type { MemoryPort } from '../../base/ports.js'
import type { MemoryUse } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'

/** The share of the quota from which the memory is high. */
const HIGH = 0.8
/** At this share of the quota, the gauge no longer waits for V8 to show that. So the warning precedes the refusal. */
const OVERDUE = 0.9
/** A level ends at this share of where it began. */
const HYSTERESIS = 0.95
/** Just below the quota, this share of the memory fills between two requested collections. */
const STEP = 0.03
/** A full member collects again after this time, or after this multiple of the last collection's if that is longer. */
const RECHECK_MS = 1_000
const RECHECK_FACTOR = 10

export interface GaugeListener {
  /** Whether a refusal would protect this member. Otherwise it is never full, and requests no collection. */
  mayRefuse(): boolean
  onMeasured(use: MemoryUse): void
}

/**
 * Measures the live memory after major collections. Those that V8 starts are not enough at the quota: the next one may
 * come only halfway to the limit, and none need come after deletes. So the gauge requests its own there.
 */
export class MemoryGauge {
  use: MemoryUse
  readonly stop: () => void
  readonly #port: MemoryPort
  readonly #context: MemberContext
  readonly #listener: GaugeListener
  /** The result of the last requested collection, or of a later one that was lower. */
  #confirmedShare = 0
  #isCollecting = false

  constructor(port: MemoryPort, context: MemberContext, listener: GaugeListener) {
    this.#port = port
    this.#context = context
    this.#listener = listener
    this.use = { share: port.usedShare(), level: 'normal' }
    this.stop = port.watch(isMajor => this.#onCollected(isMajor))
  }

  get #quota(): number {
    const { memoryShareMax } = this.#context.options
    return memoryShareMax < 1 ? memoryShareMax : Number.POSITIVE_INFINITY
  }

  #onCollected(isMajor: boolean): void {
    if (this.#isCollecting || this.use.level === 'full') return
    const share = this.#port.usedShare()
    this.#confirmedShare = Math.min(this.#confirmedShare, share)
    // The collection may have been early in a long turn, whose garbage must not cause a refusal.
    if (isMajor) this.#record(share, false)
    const dueShare = this.#quota * (this.use.level === 'normal' ? OVERDUE : 1)
    if (share >= Math.max(dueShare, this.#confirmedShare + STEP) && this.#listener.mayRefuse()) void this.#collect()
  }

  async #collect(): Promise<void> {
    const { clock, driver, lifecycle, reporter } = this.#context
    const beginMs = clock.now()
    this.#isCollecting = true
    try {
      await this.#port.collect()
    } catch (error) {
      reporter.warn('TUTTI_MEMORY', `cannot measure the memory, so this member has no quota: ${messageOf(error)}`)
      this.stop()
      return this.#record(this.use.share, false)
    } finally {
      this.#isCollecting = false
    }
    if (lifecycle.isClosed) return
    const share = this.#port.usedShare()
    const isFull = share >= this.#quota * (this.use.level === 'full' ? HYSTERESIS : 1) && this.#listener.mayRefuse()
    this.#confirmedShare = Math.min(share, this.#quota)
    this.#record(share, isFull)
    if (isFull) driver.after(Math.max(RECHECK_MS, RECHECK_FACTOR * (clock.now() - beginMs)), () => void this.#collect())
  }

  #record(share: number, isFull: boolean): void {
    const isHigh = share >= this.#quota * HIGH * (this.use.level === 'normal' ? 1 : HYSTERESIS)
    this.use = { share, level: isFull ? 'full' : isHigh ? 'high' : 'normal' }
    this.#listener.onMeasured(this.use)
  }
}
