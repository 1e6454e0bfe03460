import type { Group, Replica } from 'tutti'
import { hasCode } from '../../base/errors.js'
import { CONTROL } from '../../runtime/traffic.js'
import type { MapChange, MapEntries } from '../../services/machines/map.js'
import { isConfirmed, report } from '../shared-state.js'

/** Entries in one change. Applying it must not stall the event loop. */
const BATCH_MAX = 4_096
/** How often a member that sees expired timers checks whether it has become the member that must act. */
const STANDBY_MS = 50
/** An alarm cannot be cancelled, so none is set further ahead. */
const ALARM_MS_MAX = 1_000

/**
 * Removes the entries whose time is up. Every member times every entry by its own clock, and the most senior one with
 * the map sends the expiry. So a successor needs neither a handover nor the time of day.
 */
export class MapExpiry {
  readonly #group: Group
  readonly #replica: Replica<MapEntries, MapChange>
  #alarmMs = Number.POSITIVE_INFINITY
  #batchMax = BATCH_MAX
  #sweeping: Promise<void> | undefined
  #isClosed = false

  constructor(group: Group, replica: Replica<MapEntries, MapChange>) {
    this.#group = group
    this.#replica = replica
  }

  /** The first timer may have changed. */
  review(): void {
    const { firstDueMs } = this.#replica.state.timers
    if (firstDueMs >= this.#alarmMs || this.#sweeping !== undefined || this.#isOver) return
    const nowMs = this.#group.clock.now()
    if (firstDueMs > nowMs) this.#setAlarm(Math.min(firstDueMs, nowMs + ALARM_MS_MAX), nowMs)
    else if (this.#replica.isSeniorHolder && this.#group.reachesQuorum) void this.sweep()
    else this.#setAlarm(nowMs + STANDBY_MS, nowMs)
  }

  /** Resolves when the entries that are due now are gone, or when this member cannot remove them. */
  sweep(): Promise<void> {
    this.#sweeping ??= this.#expire(this.#group.clock.now()).then(pauseMs => {
      this.#sweeping = undefined
      const nowMs = this.#group.clock.now()
      if (pauseMs > 0) this.#setAlarm(nowMs + pauseMs, nowMs)
      else this.review()
    })
    return this.#sweeping
  }

  close(): void {
    this.#isClosed = true
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#group.signal.aborted
  }

  /** Returns how long to wait before the next attempt. */
  async #expire(nowMs: number): Promise<number> {
    while (!this.#isOver && this.#group.reachesQuorum) {
      const expire = this.#replica.state.timers.due(nowMs, this.#batchMax)
      if (expire.length === 0) break
      try {
        // Conditional: in another copy, these ids may belong to other timers.
        await isConfirmed(this.#replica.send({ expire }, { conditional: true, traffic: CONTROL }))
      } catch (error) {
        if (hasCode(error, 'ERR_TUTTI_MESSAGE_SIZE') && expire.length > 1) this.#batchMax = expire.length >> 1
        else {
          if (!this.#isClosed) report(this.#group, `cannot expire entries of the ${this.#replica.name}`, error)
          return ALARM_MS_MAX
        }
      }
    }
    return 0
  }

  #setAlarm(atMs: number, nowMs: number): void {
    if (atMs >= this.#alarmMs) return
    this.#alarmMs = atMs
    this.#group.after(atMs - nowMs, () => {
      if (this.#alarmMs !== atMs) return
      this.#alarmMs = Number.POSITIVE_INFINITY
      this.review()
    })
  }
}
