interface Alarm {
  readonly atMs: number
  readonly fire: () => void
}

/** The callbacks that wait for a time. They share the driver's timer with the engine. */
export class Alarms {
  /** The time of the earliest one. */
  deadlineMs = Number.POSITIVE_INFINITY
  #waiting: Alarm[] = []

  add(atMs: number, fire: () => void): void {
    this.#waiting.push({ atMs, fire })
    this.deadlineMs = Math.min(this.deadlineMs, atMs)
  }

  remove(fire: () => void): void {
    this.#keep(alarm => alarm.fire !== fire)
  }

  /** Calls those that are due, in the order in which they were added. */
  fire(nowMs: number): void {
    const due = this.#waiting.filter(({ atMs }) => atMs <= nowMs)
    this.#keep(({ atMs }) => atMs > nowMs)
    for (const { fire } of due) fire()
  }

  #keep(isKept: (alarm: Alarm) => boolean): void {
    this.#waiting = this.#waiting.filter(isKept)
    this.deadlineMs = this.#waiting.reduce((ms, { atMs }) => Math.min(ms, atMs), Number.POSITIVE_INFINITY)
  }
}
