import type { DiskFault } from '../base/types.js'
import type { DiskHealth } from '../protocol/engine/engine.js'

/** A disk that takes this long for a call may be about to fail. */
const LATE_MS = 500
/** Each hang that ends doubles the time limit, up to this factor. */
const TIMEOUT_FACTOR_MAX = 8
/** The original limit applies again once no call has exceeded it for this long. */
const STEADY_MS = 600_000

/**
 * A `damaged` log still serves. A `lost` one lacks files, and confirms nothing. The member stays out of the group with
 * a `retired` one.
 */
export type LogCondition = 'sound' | 'damaged' | 'lost' | 'retired'

/** Whether the log cannot be written with that fault. */
export const isBlocking = (fault: DiskFault | null | undefined): fault is 'hung' | 'full' =>
  fault === 'hung' || fault === 'full'

export interface DiskMonitorHost {
  now(): number
  after(ms: number, fire: () => void): void
  /** `fault` has changed. */
  onFault(fault: DiskFault | null, before: DiskFault | null): void
  /** Called after each input, because any getter may have changed. */
  onChange(): void
}

/**
 * The failure detector for the disk of this member's log. A slow disk looks hung until its call returns, so each false
 * alarm doubles the timeout. Otherwise the member would leave the group under load, and rejoin as soon as that is gone.
 */
export class DiskMonitor implements DiskHealth {
  fault: DiskFault | null = null
  isHung = false
  readonly #timeoutMs: number
  readonly #host: DiskMonitorHost
  #condition: LogCondition = 'sound'
  #timeoutFactor = 1
  #stalledMs = 0
  #overdueAtMs = Number.NEGATIVE_INFINITY
  /** Null while the disk has free space. */
  #full: { isLong: boolean } | null = null
  #hang = Promise.withResolvers<void>()

  /** @param timeoutMs  how long a call may take, or the disk may be full */
  constructor(timeoutMs: number, host: DiskMonitorHost) {
    this.#timeoutMs = timeoutMs
    this.#host = host
  }

  get isDoubtful(): boolean {
    return this.#full !== null || this.#stalledMs >= LATE_MS || this.#condition === 'lost'
  }

  get hasFailed(): boolean {
    return this.isHung || this.#full?.isLong === true || this.#condition === 'retired'
  }

  get isDamaged(): boolean {
    return this.#condition !== 'sound'
  }

  onCondition(condition: LogCondition): void {
    this.#condition = condition
    this.#review()
  }

  /** Resolves when `fault` is 'hung'. */
  get whenHung(): Promise<void> {
    return this.#hang.promise
  }

  /** The current call to the disk has taken this long; see `LogHandler`. */
  onStall(ms: number): void {
    const nowMs = this.#host.now()
    const wasHung = this.isHung
    if (nowMs - this.#overdueAtMs > STEADY_MS) this.#timeoutFactor = 1
    if (ms >= this.#timeoutMs) this.#overdueAtMs = nowMs
    this.#stalledMs = ms
    this.isHung = ms >= this.#timeoutMs * this.#timeoutFactor
    if (wasHung && !this.isHung && this.#full === null)
      this.#timeoutFactor = Math.min(2 * this.#timeoutFactor, TIMEOUT_FACTOR_MAX)
    this.#review()
  }

  /** The disk is full, or has free space again; see `LogHandler`. */
  onFull(isFull: boolean): void {
    const full = isFull ? { isLong: false } : null
    this.#full = full
    if (full !== null) {
      this.#host.after(this.#timeoutMs, () => {
        full.isLong = true
        this.#review()
      })
    }
    this.#review()
  }

  #review(): void {
    const fault = this.#full !== null ? 'full' : this.isHung ? 'hung' : this.isDamaged ? 'damaged' : null
    this.#host.onChange()
    if (fault === this.fault) return
    if (this.fault === 'hung') this.#hang = Promise.withResolvers()
    else if (fault === 'hung') this.#hang.resolve()
    const before = this.fault
    this.fault = fault
    this.#host.onFault(fault, before)
  }
}
