import { distance, later } from '../../wire/seqno.js'
import { STATUS_MS } from '../../wire/timing.js'

/** A query is repeated after this many round trips, or this many times the wait so far. */
const BACKOFF = 3
/** The least time that the origin has to answer. On a LAN, a busy origin needs far longer than its round trip. */
const PATIENCE_MS_MIN = 30

export interface HearsayTiming {
  /** Whether the view is so large that members wait before they send feedback. */
  readonly suppresses: boolean
  /** The round trip to a member. */
  toMs(rank: number): number
  /** The longest time that the link of a member can need for that many bytes. */
  sendingMsMax(rank: number, bytes: number): number
}

export interface HearsayEffects {
  /** The last packet of `origin` that has arrived here, or counts as lost. */
  lastOf(origin: number): number
  /** Asks `origin` for the number of its last packet. */
  query(origin: number): void
  /** The missing packets of `origin` up to `last` count as lost. */
  onBelieved(origin: number, last: number): void
}

interface Doubt {
  /** The highest packet that a third member holds. */
  last: number
  /** What `lastOf` has returned since `sinceMs`. Undefined until the end of the turn. */
  known: number | undefined
  sinceMs: number
  dueAtMs: number
}

/**
 * The packets of which a member knows only through third members, in a group with `peers`.
 *
 * The copies of a train leave their origin one after the other. So the first receiver's report can overtake the last
 * copy. NACKs for that copy would put repairs into the queue in which it still waits, and each round would add more.
 *
 * The member therefore asks the origin for its last packet number. The answer follows the copy, and so reveals only
 * real gaps. If nothing comes in time, the origin may have stalled or died, or its link may be broken. The member then
 * believes the others, until it hears the origin again.
 */
export class Hearsay {
  /** When the caller must call `tick`. */
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #bytesPerPacket: number
  readonly #timing: HearsayTiming
  readonly #effects: HearsayEffects
  /** By origin. */
  readonly #doubts = new Map<number, Doubt>()
  readonly #silentOrigins = new Set<number>()

  /** @param bytesPerPacket  what all copies of a full packet take on the link of its origin */
  constructor(bytesPerPacket: number, timing: HearsayTiming, effects: HearsayEffects) {
    this.#bytesPerPacket = bytesPerPacket
    this.#timing = timing
    this.#effects = effects
  }

  /** A third member holds packet `last` of `origin`. */
  onReport(origin: number, last: number): void {
    if (distance(last, this.#effects.lastOf(origin)) <= 0) return
    const doubt = this.#doubts.get(origin)
    if (doubt !== undefined) doubt.last = later(doubt.last, last)
    else if (this.#silentOrigins.has(origin)) this.#effects.onBelieved(origin, last)
    else {
      this.#doubts.set(origin, { last, known: undefined, sinceMs: 0, dueAtMs: 0 })
      this.deadlineMs = Number.NEGATIVE_INFINITY
    }
  }

  /** A frame of `origin` itself has arrived. */
  onHeard(origin: number): void {
    this.#silentOrigins.delete(origin)
  }

  /** Called at the end of every turn, and at `deadlineMs`. */
  tick(nowMs: number): void {
    if (this.#doubts.size === 0) return
    this.deadlineMs = Number.POSITIVE_INFINITY
    for (const [origin, doubt] of this.#doubts) {
      if (this.#pursue(origin, doubt, nowMs)) this.deadlineMs = Math.min(this.deadlineMs, doubt.dueAtMs)
      else this.#doubts.delete(origin)
    }
  }

  /** Returns whether the doubt remains. */
  #pursue(origin: number, doubt: Doubt, nowMs: number): boolean {
    const known = this.#effects.lastOf(origin)
    const missing = distance(doubt.last, known)
    if (missing <= 0) return false
    const tripMs = this.#timing.toMs(origin)
    if (known !== doubt.known) {
      // While packets arrive, the next ones are probably on their way. In a large view, many members would ask.
      const waits = doubt.known !== undefined || this.#timing.suppresses
      doubt.known = known
      doubt.sinceMs = nowMs
      doubt.dueAtMs = nowMs + (waits ? tripMs : 0)
    }
    if (nowMs < doubt.dueAtMs) return true
    // The answer waits behind the copies for all other members.
    const queuedMs = this.#timing.sendingMsMax(origin, missing * this.#bytesPerPacket)
    const endMs = doubt.sinceMs + Math.min(Math.max(queuedMs, PATIENCE_MS_MIN), STATUS_MS)
    if (nowMs >= endMs) {
      this.#silentOrigins.add(origin)
      this.#effects.onBelieved(origin, doubt.last)
      return false
    }
    this.#effects.query(origin)
    doubt.dueAtMs = Math.min(nowMs + BACKOFF * Math.max(tripMs, nowMs - doubt.sinceMs), endMs)
    return true
  }
}
