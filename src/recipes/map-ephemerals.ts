import { type Group, type Replica, TuttiError } from 'tutti'
import { IN_ORDER } from '../runtime/traffic.js'
import type { MapChange, MapEffect, MapEntries, MapEntry } from '../services/machines/map.js'
import { MAP_ENTRIES } from '../wire/features.js'
import { isConfirmed, report } from './shared-state.js'

/** While an older member is in the group, entries cannot return. */
const RETRY_MS = 1_000
const NEEDS = { feature: MAP_ENTRIES, use: 'the return of an ephemeral entry' }

/**
 * Remembers the ephemeral entries of this process, and writes them again when a view has removed them with an earlier
 * incarnation.
 */
export class Ephemerals {
  readonly #group: Group
  readonly #replica: Replica<MapEntries, MapChange>
  /** By key: the last version that this member has seen. */
  readonly #own = new Map<string, MapEntry>()
  /** The incarnations in which this process has had the map. */
  readonly #incarnations = new Set<string>()
  /** This member's calls of `delete` and `clear` that are under way. */
  readonly #removals = new Set<{ readonly keys: readonly string[] | undefined }>()
  /** The versions that are being written again. */
  readonly #returning = new Set<MapEntry>()
  #hasWarned = false
  #isClosed = false

  constructor(group: Group, replica: Replica<MapEntries, MapChange>) {
    this.#group = group
    this.#replica = replica
    this.replaced()
  }

  has(key: string): boolean {
    return this.#own.has(key)
  }

  /**
   * Sends a change that removes these keys, or all keys. A separation may hide its effect, and the entry must not return
   * then.
   */
  removing<T>(keys: readonly string[] | undefined, send: Promise<T>): Promise<T> {
    const removal = { keys }
    this.#removals.add(removal)
    return send.finally(() => this.#removals.delete(removal))
  }

  changed({ key, entry, cause }: MapEffect): void {
    if (entry?.owner !== undefined && this.#isOwn(entry)) this.#own.set(key, entry)
    else if (cause === 'left' && this.#own.has(key)) this.#missing(key)
    else this.#own.delete(key)
  }

  replaced(): void {
    const { state } = this.#replica
    for (const key of this.#own.keys()) {
      if (state.has(key)) this.#own.delete(key)
      else this.#missing(key)
    }
    for (const own of this.#incarnations.add(this.#group.self.incarnation))
      for (const key of state.owned.get(own) ?? []) this.#own.set(key, state.get(key)!)
  }

  close(): void {
    this.#isClosed = true
    this.#own.clear()
  }

  #isOwn({ owner }: MapEntry): boolean {
    return this.#incarnations.add(this.#group.self.incarnation).has(owner!.incarnation)
  }

  #missing(key: string): void {
    const entry = this.#own.get(key)!
    for (const removal of this.#removals) if (removal.keys?.includes(key) ?? true) this.#own.delete(key)
    if (this.#own.has(key) && !this.#returning.has(entry)) void this.#restore(key, entry)
  }

  /** The first attempt is queued within this call, and so before the application can react. */
  async #restore(key: string, entry: MapEntry): Promise<void> {
    const { value, timer } = entry
    const isDue = () => this.#own.get(key) === entry && !this.#replica.state.has(key) && !this.#group.signal.aborted
    this.#returning.add(entry)
    while (isDue()) {
      const leftMs = timer && Math.ceil(timer.dueMs - this.#group.clock.now())
      if (leftMs !== undefined && leftMs <= 0) this.#own.delete(key)
      else {
        const ttl = timer && { ttl: [leftMs!, timer.untilMs] as const }
        await this.#write({ set: key, value, ifIndex: 0, ephemeral: true, ...ttl })
      }
    }
    this.#returning.delete(entry)
  }

  async #write(change: MapChange): Promise<void> {
    try {
      await isConfirmed(this.#replica.send(change, { conditional: true, traffic: IN_ORDER, needs: NEEDS }))
    } catch (error) {
      if (this.#isClosed) return
      if (!(error instanceof TuttiError && error.code === 'ERR_TUTTI_UNSUPPORTED'))
        report(this.#group, `cannot restore an entry of the ${this.#replica.name}`, error)
      else if (!this.#hasWarned) {
        this.#hasWarned = true
        this.#group.warn('TUTTI_OUTDATED', `${this.#replica.name}: ${error.message}`)
      }
      await new Promise<void>(resolve => this.#group.after(RETRY_MS, resolve))
    }
  }
}
