import type { EventEmitter } from 'node:events'
import type { Group, Member } from 'tutti'
import type { MapEffect, MapEntries, MapEntry, Removal } from '../../services/machines/map-entries.js'
import { cloneDecoded } from '../../services/memory/decoded-values.js'
import { readFormer } from '../../services/memory/value-cache.js'
import { SlicedQueue, visiting } from './sliced-queue.js'

export interface MapEvents<V> {
  /**
   * The key has a new value, which is undefined if the entry was deleted or has expired. `from` is the member that made
   * the change, or the owner that has left.
   */
  change: [key: string, value: V | undefined, from: Member]
  /** All entries were deleted. */
  clear: [from: Member]
  /** This member was separated from the others, and has received their entries in place of its own. */
  replaced: []
  /**
   * This member has lost these entries, which had changes that the group's map lacks. Without a listener, the process
   * prints a warning.
   */
  discarded: [entries: Map<string, V>]
}

/**
 * Emits the events of a map in their order. Those for many entries take several turns, and later ones wait for them.
 */
export class MapListeners<V> {
  readonly #group: Group
  readonly #map: EventEmitter
  readonly #queue: SlicedQueue

  constructor(group: Group, map: EventEmitter<MapEvents<V>>) {
    this.#group = group
    this.#map = map as EventEmitter
    this.#queue = new SlicedQueue(group.internals.budget)
  }

  emit<Event extends keyof MapEvents<V>>(event: Event, ...args: MapEvents<V>[Event]): void {
    if (this.#queue.isEmpty) this.#emitNow(event, ...args)
    else this.#queue.after(() => this.#emitNow(event, ...args))
  }

  /** The events of one write are emitted in one turn. */
  onChange(effects: readonly MapEffect[], from: Member): void {
    if (this.#map.listenerCount('change') > 0) this.#emitChanges(effects, from)
  }

  /** A method of its own, because V8 allocates for these closures as soon as their method is called. */
  #emitChanges(effects: readonly MapEffect[], from: Member): void {
    const emit = ({ key, entry }: MapEffect): void => this.#emitChange(key, entry, from)
    if (effects[0]?.cause === 'expired') this.#queue.add(visiting(effects, emit), effects.length)
    else if (this.#queue.isEmpty) effects.forEach(emit)
    else this.#queue.after(() => effects.forEach(emit))
  }

  /** `emit` would pass one object to all listeners, so that each would see what the earlier ones have done to it. */
  #emitChange(key: string, entry: MapEntry | undefined, from: Member): void {
    const value = entry && this.#group.internals.memory.cache.read<V>(entry)
    if (typeof value !== 'object' || this.#map.listenerCount('change') < 2) this.#emitNow('change', key, value, from)
    else this.#callEach(key, value, from)
  }

  #callEach(key: string, value: V, from: Member): void {
    const listeners = this.#map.rawListeners('change')
    try {
      this.#group.internals.scope.run(() => {
        for (const [i, listener] of listeners.entries())
          listener.call(this.#map, key, i === listeners.length - 1 ? value : cloneDecoded(value), from)
      })
    } catch (error) {
      this.#onListenerError(error)
    }
  }

  /** These entries have gone with their owner. */
  onOwnerLeft({ keys, entries }: Removal): void {
    if (this.#map.listenerCount('change') === 0) return
    const emit = (key: string, i: number): void => this.#emitNow('change', key, undefined, entries[i].owner!)
    this.#queue.add(visiting(keys, emit), keys.length)
  }

  onDiscarded(entries: MapEntries): void {
    this.#queue.add(this.#discarding(entries), entries.size)
  }

  *#discarding(entries: MapEntries): Generator<number, void> {
    const values = new Map<string, V>()
    yield* visiting(entries, ([key, entry]) => values.set(key, readFormer<V>(entry)))
    this.#emitNow('discarded', values)
  }

  #emitNow<Event extends keyof MapEvents<V>>(event: Event, ...args: MapEvents<V>[Event]): void {
    try {
      this.#map.emit(event, ...args)
    } catch (error) {
      this.#onListenerError(error)
    }
  }

  #onListenerError(error: unknown): void {
    // The replica of a Byzantine group reports it, so that a faulty member's value cannot end the process. No event is
    // ever queued there, since entries have no lifetimes and no copy is discarded.
    if (!this.#group.internals.hasLocks) throw error
    this.#group.internals.reporter.onListenerError(error)
  }
}
