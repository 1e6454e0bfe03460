import { hasCode, isLost, stateError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import { CONTROL } from '../../runtime/traffic.js'
import { ALL_IDS } from '../machines/id-ranges.js'
import type { MapChange } from '../machines/map.js'
import type { Timers } from '../machines/map-timers.js'
import type { ChangeOptions } from './change-options.js'
import type { TimerClaims } from './locator.js'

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
  claims(): TimerClaims | undefined
  send(change: MapChange, options: ChangeOptions): Promise<unknown>
}

/** `share`: the entries that this member is responsible for. `all`: also those that another one is about to expire. */
type Scope = 'share' | 'all'

/**
 * Removes the entries whose time is up. Every member times every entry by its own clock, and the first holder with a
 * running timer for an entry sends its expiry. So a successor needs neither a handover nor the time of day.
 *
 * Logged timers do rely on the time of day, and may end early. So such a timer counts only if no copy has a running one
 * for that entry, and only once no further copy is expected back.
 */
export class MapExpiry {
  readonly #context: MemberContext
  readonly #map: ExpiringMap
  #alarmMs = Number.POSITIVE_INFINITY
  /** The next alarm ends a pause, during which changes cause no review. */
  #isPausing = false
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
    if (firstDueMs >= this.#alarmMs || this.#isPausing || this.#sweeping !== undefined || this.#isOver) return
    const nowMs = this.#context.clock.now()
    if (firstDueMs > nowMs) this.#setAlarm(Math.min(firstDueMs, nowMs + ALARM_MS_MAX), nowMs)
    else void this.#sweep('share')
  }

  /** Resolves when the entries that are due now are gone, or when this member cannot remove them. */
  async sweep(): Promise<void> {
    if (this.#sweeping !== undefined) await this.#sweeping
    return this.#sweep('all')
  }

  close(): void {
    this.#isClosed = true
    this.#endStandby?.()
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#context.lifecycle.isLeaving
  }

  #sweep(scope: Scope): Promise<void> {
    const sweeping = this.#expire(scope, this.#context.clock.now()).then(pauseMs => {
      if (this.#sweeping !== sweeping) return
      this.#sweeping = undefined
      if (pauseMs === 0) return this.review()
      const nowMs = this.#context.clock.now()
      this.#isPausing = true
      this.#setAlarm(nowMs + pauseMs, nowMs)
    })
    this.#sweeping = sweeping
    return sweeping
  }

  /** Returns how long to wait before the next attempt. */
  async #expire(scope: Scope, nowMs: number): Promise<number> {
    while (!this.#isOver && this.#map.timers().firstDueMs <= nowMs) {
      const expire = this.#context.reachesQuorum ? this.#endedIds(scope, nowMs) : []
      if (expire === 'undecided') {
        await this.#standBy()
        continue
      }
      if (expire.length === 0) return STANDBY_MS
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

  /** The next batch, in the order of the timers' ends. Only a sweep of all entries waits for what is `undecided`. */
  #endedIds(scope: Scope, nowMs: number): number[] | 'undecided' {
    const [timers, claims] = [this.#map.timers(), this.#map.claims()]
    const isDecided = claims !== undefined && !claims.awaitsSurvivors
    const runningIds = scope === 'all' ? ALL_IDS : (claims?.leftBySeniors ?? [])
    const loggedIds = isDecided && (scope === 'all' || claims.isFirst) ? claims.unclaimed : []
    const running = timers.endedRunning(nowMs, this.#batchMax, runningIds)
    const ended = [...running, ...timers.endedLogged(nowMs, this.#batchMax - running.length, loggedIds)]
    const mustWait = scope === 'all' && !isDecided && ended.length === 0
    if (mustWait && timers.endedLogged(nowMs, 1, claims?.unclaimed ?? ALL_IDS).length > 0) return 'undecided'
    return ended.sort((a, b) => a.dueMs - b.dueMs || a.id - b.id).map(({ id }) => id)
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
      this.#isPausing = false
      this.review()
    })
  }
}
