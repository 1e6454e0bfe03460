/** How often the representatives are chosen again. */
const REVIEW_MS = 100
const NONE: readonly number[] = []

/**
 * Two receivers that stand for all those to which a server relays a stream. Their copies wait in one queue at that
 * server, which the reports of the other receivers do not show. If both are late, that queue is the cause.
 *
 * A single relayed receiver needs no representative: its copies take no more of the server's link than the sender does.
 */
export class RelayRepresentatives {
  /** Two ranks, or none. */
  ranks = NONE
  readonly #size: number
  readonly #isRelayed: (rank: number) => boolean
  #reviewAtMs = Number.NEGATIVE_INFINITY

  constructor(size: number, isRelayed: (rank: number) => boolean) {
    this.#size = size
    this.#isRelayed = isRelayed
  }

  tick(nowMs: number): void {
    if (nowMs < this.#reviewAtMs) return
    this.#reviewAtMs = nowMs + REVIEW_MS
    const oldest = Array(this.#size).keys().filter(this.#isRelayed).take(2).toArray()
    this.ranks = oldest.length === 2 ? oldest : NONE
  }
}
