import { STATUS_MS } from '../../../wire/timing.js'
import type { OrderedDelivery } from '../ordered-delivery.js'
import type { Interests } from './interests.js'

/** The group is under load while this many packets and messages are placed, but not confirmed. */
const LOAD_MIN = 8
/** If the disks hang or a majority is away, the members should get to wait for them, and report that. */
const HOLD_MS_MAX = STATUS_MS

/**
 * Under load, lets the sequencer send the next order run only when the last one is confirmed. A round costs each member
 * a wake-up and each server a sync, however few messages it has.
 *
 * The next run waits for the disks only if nobody could use any of its messages before they are durable. Otherwise it
 * waits until the last run is committed, which the total order demands of it anyway.
 */
export class RoundGate {
  readonly #delivery: OrderedDelivery
  readonly #interests: Interests
  readonly #unsynced: () => number
  readonly #packetsMax: number
  /** The packets that the next run places. */
  #packets = 0
  #isHurried = false
  #heldUntilMs = Number.POSITIVE_INFINITY

  /**
   * @param unsynced  returns the number of delivered messages that the servers are syncing
   * @param packetsMax  a run with so many packets does not wait, or their senders' windows would close
   */
  constructor(delivery: OrderedDelivery, interests: Interests, unsynced: () => number, packetsMax: number) {
    this.#delivery = delivery
    this.#interests = interests
    this.#unsynced = unsynced
    this.#packetsMax = packetsMax
  }

  get deadlineMs(): number {
    const isOver = this.#heldUntilMs !== Number.POSITIVE_INFINITY && !this.#isBusy()
    return isOver ? Number.NEGATIVE_INFINITY : this.#heldUntilMs
  }

  /** A packet has to be placed. @param isAwaited  it has the flag DURABLE */
  onPacket(channel: number, isAwaited: boolean): void {
    this.#packets++
    this.#isHurried ||= !isAwaited || !this.#interests.areAllLazy(channel)
  }

  /** Some member has ceased to be lazy. */
  hurry(): void {
    this.#isHurried = this.#packets > 0
  }

  /** Returns whether the next run has to wait. */
  pollHold(nowMs: number): boolean {
    const holds = this.#packets > 0 && nowMs < this.#heldUntilMs && this.#isBusy()
    this.#heldUntilMs = holds ? Math.min(this.#heldUntilMs, nowMs + HOLD_MS_MAX) : Number.POSITIVE_INFINITY
    return holds
  }

  /** All packets are placed. */
  onPlaced(): void {
    this.#packets = 0
    this.#isHurried = false
    this.#heldUntilMs = Number.POSITIVE_INFINITY
  }

  #isBusy(): boolean {
    const uncommitted = this.#delivery.totalWaiting - this.#packets
    return this.#packets < this.#packetsMax && uncommitted + (this.#isHurried ? 0 : this.#unsynced()) >= LOAD_MIN
  }
}
