import type { AgreedView } from '../../wire/view-codec.js'
import { BLOCKED_MS, HeldTime } from './held-time.js'
import { causeOf, laggingReadersOf, slowReadersOf } from './send-limit.js'
import type { SendStream } from './send-stream.js'

/** After this time without progress, a member counts as slow even if it has parked nothing: its log may be stuck. */
const STALL_MS = 250

const NOBODY: readonly never[] = []

/**
 * For how long each reader has blocked the window: one count for reporting it, and one for excluding it. They carry
 * over from view to view, and hold no reference to a view.
 */
export interface SlowCounts {
  readonly naming: HeldTime
  readonly exclusion: HeldTime
}

/**
 * Finds members that keep this member's window to the group closed because their applications read too slowly, or not
 * at all: docs/internals/flow-control.md#slow-readers.
 */
export class SlowReaderDetector {
  readonly counts: SlowCounts
  readonly #view: AgreedView
  readonly #self: number
  readonly #out: SendStream
  readonly #isExact: (rank: number) => boolean
  /** Up to which packet all members have consumed the stream, and since when the window has been closed at it. */
  #consumed = Number.NaN
  #closedAtMs = 0
  #isStalled = false
  /** The window was closed at the last update, or some count had not fallen to zero. Usually neither is the case. */
  isCounting = true

  /**
   * @param isExact  whether the numbers of another member in `out` come from itself
   * @param before  those of the view before, if this member was in it
   */
  constructor(
    view: AgreedView,
    self: number,
    out: SendStream,
    isExact: (rank: number) => boolean,
    before?: SlowCounts,
  ) {
    this.#view = view
    this.#self = self
    this.#out = out
    this.#isExact = isExact
    this.counts = before ?? {
      naming: new HeldTime(BLOCKED_MS, 'shared'),
      exclusion: new HeldTime(view.slowMs, 'shared'),
    }
    this.counts.naming.retain(view.members)
    this.counts.exclusion.retain(view.members)
  }

  get deadlineMs(): number {
    return this.isCounting ? this.#nextUpdateMs() : Number.POSITIVE_INFINITY
  }

  #nextUpdateMs(): number {
    return Math.min(this.counts.naming.deadlineMs, this.counts.exclusion.deadlineMs)
  }

  /**
   * Names of the members that have recently blocked this stream most of the time, possibly including itself.
   */
  get names(): readonly string[] {
    return this.isCounting ? this.counts.naming.slow : NOBODY
  }

  /** Ranks of the members that keep the window closed now, and have done so for longer than the view allows. */
  get excludable(): readonly number[] {
    return this.#view.slowMs === 0 ? NOBODY : this.#atLimit()
  }

  #atLimit(): readonly number[] {
    const ranks = this.#others(this.#readers())
    return ranks.length === 0 ? NOBODY : ranks.filter(rank => this.counts.exclusion.isAtLimit(this.#view.members[rank]))
  }

  endTurn(nowMs: number): void {
    const { isFlowHeld, hasBlockingReader } = this.#out
    if (isFlowHeld || hasBlockingReader || this.isCounting) this.#update(isFlowHeld, nowMs)
  }

  #update(isFlowHeld: boolean, nowMs: number): void {
    const { consumed } = this.#out
    this.isCounting = isFlowHeld
    if (!isFlowHeld || consumed.min !== this.#consumed) this.#closedAtMs = nowMs
    this.#consumed = isFlowHeld ? consumed.min : Number.NaN
    this.#isStalled = nowMs - this.#closedAtMs >= STALL_MS
    const ranks = this.#readers()
    if (ranks.length === 0 && this.#nextUpdateMs() === Number.POSITIVE_INFINITY) return
    this.isCounting = true
    // The counts hardly fall during a view change, and while it is not yet known whose messages are unread.
    const isClosed =
      ranks.length > 0 || this.#out.isWedged || (!this.#out.isPaused && isFlowHeld && causeOf(this.#out) === 'reader')
    this.counts.naming.look(this.#membersOf(ranks), nowMs, isClosed)
    if (this.#view.slowMs > 0) this.counts.exclusion.look(this.#membersOf(this.#others(ranks)), nowMs, isClosed)
  }

  /** Ranks of the members that are known to keep the window closed now. */
  #readers(): readonly number[] {
    const out = this.#out
    if (out.isWedged || out.isPaused) return NOBODY
    const { blockingReaders } = out
    if (!out.isFlowHeld) return blockingReaders
    const ranks = this.#isStalled ? slowReadersOf(out) : laggingReadersOf(out)
    const known = ranks.filter(rank => rank === this.#self || this.#isExact(rank))
    return blockingReaders.length === 0 ? known : [...new Set([...known, ...blockingReaders])]
  }

  /** While this member's own reader keeps the window closed, no exclusion would open it. */
  #others(ranks: readonly number[]): readonly number[] {
    return ranks.includes(this.#self) ? NOBODY : ranks
  }

  #membersOf(ranks: readonly number[]): AgreedView['members'] {
    return ranks.map(rank => this.#view.members[rank])
  }
}
