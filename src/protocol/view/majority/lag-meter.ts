import type { tutti } from '../../../wire/generated/control.js'
import { STATUS_MS } from '../../../wire/timing.js'
import type { FeedbackOptions } from '../feedback.js'

/** The interval of a member's reports. It grows with the view, which bounds the sequencer's work. */
const PERIOD_MS_MIN = 100
const PERIOD_MS_PER_MEMBER = 2
/** The interval of heartbeats, roughly. */
const BEAT_PERIOD_MS = 200
/** A member is overdue after so many periods, so one lost report does not look like a lag. */
const OVERDUE_PERIODS = 2.5
/** The sequencer's figures are valid for so many periods. */
const VALID_PERIODS = 5
/** A shorter lag counts as none. */
const LAG_MS_MIN = 10
/** The resolution of the sequencer's history. */
const STEP_MS = 2

/** The sequencer began at `atMs` to deliver the messages up to `index`. */
interface Step {
  index: number
  readonly atMs: number
}

/** The last report of a member, and its lag when that arrived. */
interface Position extends Readonly<Step> {
  readonly lagMs: number
}

/**
 * Measures each member's lag: how long ago the sequencer delivered the oldest message that the member has not. Members
 * report their index to the sequencer, which names the laggards to all. An idle group sends nothing.
 */
export class LagMeter {
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #options: FeedbackOptions
  readonly #periodMs: number
  readonly #startMs: number
  #index: number
  /** By rank, without the members that keep up. */
  #lagsMs = new Map<number, number>()
  #validUntilMs = 0
  /** At the sequencer: the steps that some member has not reported, and the positions by rank. */
  #history: Step[] = []
  readonly #positions: Position[]

  constructor(options: FeedbackOptions, nowMs: number) {
    const { topology, delivery, reportsIndex } = options
    this.#options = options
    this.#periodMs = reportsIndex ? BEAT_PERIOD_MS : Math.max(PERIOD_MS_MIN, PERIOD_MS_PER_MEMBER * topology.size)
    this.#startMs = nowMs
    this.#index = delivery.index
    this.#positions = new Array(topology.size).fill({ index: delivery.index, atMs: nowMs, lagMs: 0 })
  }

  /** The lag of that member in whole milliseconds. */
  of(rank: number, nowMs: number): number {
    const { contacts, rank: self } = this.#options
    const lagMs = nowMs < this.#validUntilMs ? (this.#lagsMs.get(rank) ?? 0) : 0
    if (rank !== self || self === 0) return lagMs
    // A member that has stalled or is cut off has missed the figures too.
    const silentMs = Math.round(nowMs - Math.max(this.#startMs, contacts.receivedAtMs[0]))
    return silentMs > 1.5 * STATUS_MS ? lagMs + silentMs : lagMs
  }

  /** Returns false if the frame is malformed. */
  onLag(rank: number, { index, ranks, ms }: tutti.Lag.$Properties, nowMs: number): boolean {
    const self = this.#options.rank
    if (self === 0) return this.#onPosition(rank, index ?? 0, nowMs)
    if (rank !== 0 || ranks!.length !== ms!.length) return false
    this.#adopt(new Map(ranks!.map((each, i) => [each, ms![i]])), nowMs)
    // Its last report may have been lost.
    if (this.#lagsMs.has(self)) this.#schedule(nowMs)
    return true
  }

  /** This member has told all its current index in another frame. */
  skipReport(): void {
    if (this.#options.rank !== 0) this.deadlineMs = Number.POSITIVE_INFINITY
  }

  endTurn(nowMs: number): void {
    const { delivery, rank, contacts, control } = this.#options
    const { index } = delivery
    if (index !== this.#index) {
      this.#index = index
      if (rank === 0) this.#record(index, nowMs)
      this.#schedule(nowMs)
    }
    if (nowMs < this.deadlineMs) return
    this.deadlineMs = Number.POSITIVE_INFINITY
    if (rank === 0) this.#publish(nowMs)
    else control(contacts.endpoints[0], { lag: { index } })
  }

  /** Each rank has its own phase, so that the reports do not arrive together. */
  #schedule(nowMs: number): void {
    const { rank, topology, reportsIndex } = this.#options
    if (this.deadlineMs !== Number.POSITIVE_INFINITY || (reportsIndex && rank !== 0)) return
    this.deadlineMs = nowMs + this.#periodMs * (1 - rank / topology.size / 2)
  }

  #record(index: number, nowMs: number): void {
    const last = this.#history.at(-1)
    if (last !== undefined && nowMs - last.atMs < STEP_MS) last.index = index
    else this.#history.push({ index, atMs: nowMs })
  }

  #onPosition(rank: number, index: number, nowMs: number): boolean {
    if (!Number.isSafeInteger(index)) return false
    if (index >= this.#positions[rank].index)
      this.#positions[rank] = { index, atMs: nowMs, lagMs: this.#ageAfter(index, nowMs) }
    return true
  }

  /** The age of the message that follows `index`; 0: there is none. */
  #ageAfter(index: number, nowMs: number): number {
    return nowMs - (this.#history.find(step => step.index > index)?.atMs ?? nowMs)
  }

  #publish(nowMs: number): void {
    this.#onPosition(0, this.#index, nowMs)
    const lagsMs = new Map<number, number>()
    for (const [rank, { index, atMs, lagMs }] of this.#positions.entries()) {
      const ageMs = this.#ageAfter(index, nowMs)
      const ms = Math.min(ageMs, nowMs - atMs) > OVERDUE_PERIODS * this.#periodMs ? ageMs : lagMs
      if (ms >= LAG_MS_MIN) lagsMs.set(rank, Math.round(ms))
    }
    if (lagsMs.size + this.#lagsMs.size > 0)
      this.#options.control(null, { lag: { ranks: [...lagsMs.keys()], ms: [...lagsMs.values()] } })
    this.#adopt(lagsMs, nowMs)
    const lowest = Math.min(...this.#positions.map(({ index }) => index))
    this.#history = this.#history.filter(({ index }) => index > lowest)
    if (this.#history.length > 0) this.#schedule(nowMs)
  }

  #adopt(lagsMs: Map<number, number>, nowMs: number): void {
    this.#lagsMs = lagsMs
    this.#validUntilMs = nowMs + VALID_PERIODS * this.#periodMs
  }
}
