import { distance } from '../../wire/seqno.js'

/**
 * A low-water mark: the minimum of one rising number per member. For received packets, it is the last stable packet.
 * For consumed packets, it is the start of the flow-control window.
 */
export class LowWater {
  min: number
  readonly #marks: Int32Array
  /** Number of members with the lowest number. */
  #atMin: number

  constructor(members: number, start: number) {
    this.min = start
    this.#atMin = members
    this.#marks = new Int32Array(members).fill(start)
  }

  of(rank: number): number {
    return this.#marks[rank]
  }

  /** Ranks of the members with the lowest number. */
  get lowest(): number[] {
    return [...this.#marks.keys()].filter(rank => this.#marks[rank] === this.min)
  }

  /** Returns whether the lowest number rose. A number below the known one is outdated and ignored. */
  raise(rank: number, mark: number): boolean {
    const before = this.#marks[rank]
    if (distance(mark, before) <= 0) return false
    this.#marks[rank] = mark
    if (before !== this.min || --this.#atMin > 0) return false
    let min = mark
    const marks = this.#marks
    for (let i = 0; i < marks.length; i++) if (distance(marks[i], min) < 0) min = marks[i]
    for (let i = 0; i < marks.length; i++) if (marks[i] === min) this.#atMin++
    this.min = min
    return true
  }

  raiseAll(mark: number): void {
    for (let rank = 0; rank < this.#marks.length; rank++) this.raise(rank, mark)
  }
}

/**
 * Up to which packet all members hold each stream, as far as this member knows. It learns this from the stream's
 * sender, which writes it into its packets. In a small view, and at the sequencer, it also learns it from each member's
 * own reports.
 */
export class Stability {
  readonly #self: number
  readonly #announced: Int32Array
  /**
   * By origin: the packets that the other members hold. The origin and this member are left out, because they hold the
   * stream anyway.
   */
  readonly #held: (LowWater | null)[] | null

  /**
   * @param before  the number before the first of every stream
   * @param hearsAll  this member follows the reports of all others
   */
  constructor(members: number, self: number, before: number, hearsAll: boolean) {
    this.#self = self
    this.#announced = new Int32Array(members).fill(before)
    const others = (origin: number) => members - (origin === self ? 1 : 2)
    this.#held = hearsAll
      ? Array.from({ length: members }, (_, origin) =>
          others(origin) > 0 ? new LowWater(others(origin), before) : null,
        )
      : null
  }

  /** The sender of a stream reports that all members hold it up to `upTo`. */
  onStable(origin: number, upTo: number): void {
    if (distance(upTo, this.#announced[origin]) > 0) this.#announced[origin] = upTo
  }

  /** The highest stable number that has been announced for that stream. */
  of(origin: number): number {
    return this.#announced[origin]
  }

  /** `member` holds the stream of `origin` up to `upTo`. */
  onReport(member: number, origin: number, upTo: number): void {
    if (this.#held === null || member === origin || member === this.#self) return
    const self = this.#self
    const place = member - (member > origin ? 1 : 0) - (self !== origin && member > self ? 1 : 0)
    this.#held[origin]?.raise(place, upTo)
  }

  /** The last packet of `origin` that all others have reported. This member must hear all, of three or more. */
  reportedOf(origin: number): number {
    return this.#held![origin]!.min
  }

  /** Whether all others hold packet `seq` of `origin`. */
  isStable(origin: number, seq: number): boolean {
    if (distance(this.#announced[origin], seq) >= 0) return true
    if (this.#held === null) return false
    const held = this.#held[origin]
    return held === null || distance(held.min, seq) >= 0
  }
}
