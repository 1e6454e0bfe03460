import { gapsOf } from '../../wire/control-codec.js'
import type { tutti } from '../../wire/generated/control.js'
import { distance, serial } from '../../wire/seqno.js'

/** How long a member requests the same packet before it counts as stuck. */
const STUCK_MS = 500
/**
 * The longest time between two requests for the same packet, and how long a member counts as stuck after the last one.
 * Requests are up to 250 ms apart, and two in a row may be lost.
 */
const AGAIN_MS = 900

interface Request {
  readonly seq: number
  readonly sinceMs: number
  atMs: number
}

/**
 * Finds members that request the same packet again and again, though this member holds it and resends it: the path
 * between the two loses full-size packets and passes small ones. Such a member counts as silent on the multicast path
 * (FailureDetector, PATH_MS).
 */
export class StuckReceiverDetector {
  readonly #has: (origin: number, seq: number) => boolean
  /** By requester and origin: the lowest packet that is requested. */
  readonly #requests = new Map<number, Map<number, Request>>()
  /** By rank. */
  readonly #stuck = new Map<number, { readonly sinceMs: number; readonly untilMs: number }>()
  readonly #size: number

  /** @param has  whether this member holds a packet */
  constructor(size: number, has: (origin: number, seq: number) => boolean) {
    this.#has = has
    this.#size = size
  }

  isStuck(rank: number, nowMs: number): boolean {
    return this.sinceMs(rank, nowMs) !== undefined
  }

  /** Since when a member has been stuck; undefined: it is not. */
  sinceMs(rank: number, nowMs: number): number | undefined {
    const stuck = this.#stuck.get(rank)
    return stuck !== undefined && nowMs < stuck.untilMs ? stuck.sinceMs : undefined
  }

  /** Ranks of the members that are stuck. */
  members(nowMs: number): Iterable<number> {
    for (const [rank, { untilMs }] of this.#stuck) if (nowMs >= untilMs) this.#stuck.delete(rank)
    return this.#stuck.keys()
  }

  /** @param isRelayed  whether a member's packets may wait at a relay, which says nothing about its own path */
  onNack(rank: number, nack: tutti.Nack.$Properties, nowMs: number, isRelayed = (_rank: number) => false): void {
    for (const { rank: origin, ranges } of gapsOf(nack) ?? []) {
      if (origin == null || origin >= this.#size || !ranges?.length) continue
      if (!isRelayed(rank) || !isRelayed(origin)) this.#onRequest(rank, origin, serial(ranges[0]), nowMs)
    }
  }

  #onRequest(rank: number, origin: number, seq: number, nowMs: number): void {
    if (!this.#requests.has(rank)) this.#requests.set(rank, new Map())
    const requests = this.#requests.get(rank)!
    const lowest = requests.get(origin)
    const isOver = lowest === undefined || nowMs - lowest.atMs > AGAIN_MS
    if (isOver || distance(seq, lowest.seq) < 0) {
      requests.set(origin, { seq, sinceMs: nowMs, atMs: nowMs })
    } else if (seq === lowest.seq) {
      lowest.atMs = nowMs
      if (nowMs - lowest.sinceMs >= STUCK_MS && this.#has(origin, seq))
        this.#stuck.set(rank, { sinceMs: this.sinceMs(rank, nowMs) ?? nowMs, untilMs: nowMs + AGAIN_MS })
    }
  }
}
