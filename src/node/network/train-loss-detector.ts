/** Trains are suspect once this many packets, and this share of those sent lately, have needed repeated repairs. */
const REPEATED_MIN = 4
const REPEATED_SHARE = 1 / 8
/** A trial ends at the second tick after its train, so that the requests for it have had a whole second. */
const TRIAL_TICKS = 2
/** After this many failed trials in a row, the driver is the likely cause. */
const FAILURES_TO_REPORT = 3

/**
 * Suspends trains while a driver seems to drop them. Single repairs alone would deliver all, but congestion control
 * would take the loss for a full link. Trains resume when one that is sent on trial needs no repair, so a wrong guess
 * costs only some system calls.
 */
export class TrainLossDetector {
  /** Undefined while trains work. A trial has no packets until its train has left. */
  #trial: { packets: number; repairs: number; ticks: number; readonly failures: number } | undefined
  /** Of about the last second: each tick halves them. */
  #packets = 0
  #repeated = 0

  get isSuspended(): boolean {
    return this.#trial !== undefined
  }

  /** Whether a train of that many packets may leave whole. */
  admit(packets: number): boolean {
    const trial = this.#trial
    if (trial === undefined) this.#packets += packets
    else if (trial.packets === 0 && trial.ticks > 0) Object.assign(trial, { packets, repairs: 0, ticks: 0 })
    else return false
    return true
  }

  onRepairs(packets: number, repeated: number): void {
    if (this.#trial !== undefined) this.#trial.repairs += packets
    if (this.#packets < 1) return
    this.#repeated += repeated
    if (this.#repeated >= Math.max(REPEATED_MIN, REPEATED_SHARE * this.#packets)) this.#suspend(0)
  }

  /** Called every second. Returns true once if trains keep failing. */
  pollFailure(): boolean {
    this.#packets /= 2
    this.#repeated /= 2
    const trial = this.#trial
    if (trial === undefined || ++trial.ticks < TRIAL_TICKS || trial.packets === 0) return false
    if (trial.repairs < trial.packets) this.#trial = undefined
    else this.#suspend(trial.failures + 1)
    return this.#trial?.failures === FAILURES_TO_REPORT
  }

  #suspend(failures: number): void {
    this.#trial = { packets: 0, repairs: 0, ticks: 0, failures }
    this.#packets = this.#repeated = 0
  }
}
