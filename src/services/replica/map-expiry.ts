import { hasCode, isLost, stateError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import { CONTROL } from '../../runtime/traffic.js'
import type { MapChange } from '../machines/map.js'
import type { Timers } from '../machines/map-timers.js'
import type { ChangeOptions } from './change-options.js'

/** Entries in one change. Applying it must not stall the event loop. */
const BATCH_MAX = 4_096
/** How often a member that sees expired timers checks whether it has become the member that must act. */
const STANDBY_MS = 50
/** An alarm cannot be cancelled, so none is set further ahead. */
const ALARM_MS_MAX = 1_000

/** This member's copy of a map, whether the application has it open or not. */
export interface ExpiringMap {
  readonly name: string
  timers(): Timers
  isSeniorHolder(): boolean
  loggedTimerIdMax(): number | undefined
  send(change: MapChange, options: ChangeOptions): Promise<unknown>
}

/**
 * Removes the entries whose time is up. Every member times every entry by its own clock, and the most senior one with
 * the map sends the expiry. So a successor needs neither a handover nor the time of day.
 *
 * Timers from a log do rely on the time of day, and end early if this member's clock is ahead of the writer's. So only
 * the copies with the fewest such timers may expire entries, and only once no better copy is expected back.
 */
export class MapExpiry {
  readonly #context: MemberContext
  readonly #map: ExpiringMap
  #alarmMs = Number.POSITIVE_INFINITY
  #batchMax = BATCH_MAX
  #sweeping: Promise<void> | undefined
  #endStandby: (() => void) | undefined
  #isClosed = false

  constructor(context: MemberContext, map: ExpiringMap) {
    this.#context = context
    this.#map = map
  }

  /** The first timer may have changed. */
  review(): void {
    const { firstDueMs } = this.#map.timers()
    if (firstDueMs >= this.#alarmMs || this.#sweeping !== undefined || this.#isOver) return
    const nowMs = this.#context.clock.now()
    if (firstDueMs > nowMs) this.#setAlarm(Math.min(firstDueMs, nowMs + ALARM_MS_MAX), nowMs)
    else if (this.#map.isSeniorHolder() && this.#context.reachesQuorum) void this.sweep()
    else this.#setAlarm(nowMs + STANDBY_MS, nowMs)
  }

  /** Resolves when the entries that are due now are gone, or when this member cannot remove them. */
  sweep(): Promise<void> {
    this.#sweeping ??= this.#expire(this.#context.clock.now()).then(pauseMs => {
      this.#sweeping = undefined
      const nowMs = this.#context.clock.now()
      if (pauseMs > 0) this.#setAlarm(nowMs + pauseMs, nowMs)
      else this.review()
    })
    return this.#sweeping
  }

  close(): void {
    this.#isClosed = true
    this.#endStandby?.()
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#context.lifecycle.isLeaving
  }

  /** Returns how long to wait before the next attempt. */
  async #expire(nowMs: number): Promise<number> {
    while (!this.#isOver && this.#context.reachesQuorum) {
      const timers = this.#map.timers()
      const expire = timers.expired(nowMs, this.#batchMax)
      if (expire.length === 0) break
      const loggedIdMax = timers.loggedId > 0 ? this.#map.loggedTimerIdMax() : 0
      if (loggedIdMax === undefined) {
        await this.#standBy()
        continue
      }
      if (timers.loggedId > loggedIdMax) return STANDBY_MS
      try {
        // Conditional: in another copy, these ids may belong to other timers.
        await this.#map.send({ expire }, { conditional: true, traffic: CONTROL })
      } catch (error) {
        if (hasCode(error, 'ERR_TUTTI_MESSAGE_SIZE') && expire.length > 1) this.#batchMax = expire.length >> 1
        else if (!isLost(error)) {
          if (!this.#isOver)
            this.#context.reporter.alert(stateError(`cannot expire entries of the ${this.#map.name}`, error))
          return ALARM_MS_MAX
        }
      }
    }
    return 0
  }

  /** No timer fires after this member has left, so `close` ends the pause too. */
  #standBy(): Promise<void> {
    return new Promise(resolve => {
      this.#endStandby = resolve
      this.#context.driver.after(STANDBY_MS, resolve)
    })
  }

  #setAlarm(atMs: number, nowMs: number): void {
    if (atMs >= this.#alarmMs) return
    this.#alarmMs = atMs
    this.#context.driver.after(atMs - nowMs, () => {
      if (this.#alarmMs !== atMs) return
      this.#alarmMs = Number.POSITIVE_INFINITY
      this.review()
    })
  }
}
