import { type Remark, rounded } from './remark.js'

/** A fault that has struck in a run. Times are simulated milliseconds. */
export interface FaultSpan {
  /** What has happened, such as "pause of b". */
  readonly fault: string
  readonly atMs: number
  /** Absent if the fault has lasted until the end of the run. */
  readonly untilMs?: number
}

/** What a fault affects. The faults of one subject can be ended together. */
type FaultSubject = 'network' | 'workload' | `${'process' | 'power' | 'disk' | 'conduct'} ${string}`

/** `order` tells which of two moments with the same time came first. */
interface Moment {
  readonly atMs: number
  readonly order: number
}

interface Entry {
  readonly fault: string
  readonly start: Moment
  end: Moment
}

/** The start and the end of each fault of a run. It sets no timer and draws no number, so it changes no run. */
export class FaultLog {
  readonly #clock: { readonly nowMs: number }
  readonly #entries: Entry[] = []
  readonly #open = new Map<FaultSubject, Set<Entry>>()
  #moments = 0

  constructor(clock: { readonly nowMs: number }) {
    this.#clock = clock
  }

  /** In the order in which they began. */
  get spans(): FaultSpan[] {
    return this.#entries.map(({ fault, start, end }) => ({
      fault,
      atMs: rounded(start.atMs),
      ...(end.atMs <= this.#clock.nowMs && { untilMs: rounded(end.atMs) }),
    }))
  }

  get remarks(): Remark[] {
    return this.#entries
      .flatMap(({ fault, start, end }) => [
        { ...start, fields: { begins: fault } as Remark['fields'] },
        { ...end, fields: { ends: fault } },
      ])
      .filter(({ atMs }) => atMs <= this.#clock.nowMs)
      .sort((a, b) => a.order - b.order)
      .map(({ atMs, fields }) => ({ atMs, process: 'sim', event: 'fault', fields }))
  }

  /**
   * Returns a function that ends the fault.
   * @param ms  after which it ends by itself
   */
  begin(subject: FaultSubject, fault: string, ms = Infinity): () => void {
    const entry = { fault, start: this.#moment(), end: this.#moment(ms) }
    const open = this.#open.get(subject) ?? new Set()
    this.#entries.push(entry)
    this.#open.set(subject, open.add(entry))
    return () => {
      if (open.delete(entry)) this.#close(entry)
    }
  }

  /** Notes a fault that takes no time. */
  strike(fault: string): void {
    this.begin('workload', fault)()
  }

  /** Ends all faults of a subject. */
  end(subject: FaultSubject): void {
    const open = this.#open.get(subject)
    for (const entry of open ?? []) this.#close(entry)
    open?.clear()
  }

  #close(entry: Entry): void {
    if (entry.end.atMs > this.#clock.nowMs) entry.end = this.#moment()
  }

  #moment(inMs = 0): Moment {
    return { atMs: this.#clock.nowMs + inMs, order: this.#moments++ }
  }
}
