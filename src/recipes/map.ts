import { EventEmitter } from 'node:events'
import { type ChangeOrigin, type Group, type Member, type Replica, TuttiError } from 'tutti'
import { abortable, checkSignal, throwIfAborted } from '../async.js'
import { MAP_MACHINE, MAP_PREFIX, type MapChange, type MapEntries, type MapEntry } from '../services/machines/map.js'
import { copyValue } from '../services/msgpack/index.js'
import { checkFunction, checkKey } from './arguments.js'
import { UpdateTurns } from './update-turns.js'

export interface MapOptions {
  /** Ends the wait with ERR_TUTTI_ABORTED. A change that is already on its way may still be applied. */
  readonly signal?: AbortSignal | undefined
}

interface MapEvents<V> {
  /** The key has a new value; undefined: it was deleted. `from` made the change. */
  change: [key: string, value: V | undefined, from: Member]
  /** All entries were deleted. */
  clear: [from: Member]
  /** The map has the entries of the others again, because this member was separated from them. */
  replaced: []
  /** This member has lost these entries, which had changes that the group's map lacks. Without a listener, the process prints a warning. */
  discarded: [entries: Map<string, V>]
}

/** The id of a member's last conditional change. A map that is opened again may still receive the changes of its predecessor. */
const lastIds = new WeakMap<Group, number>()

/**
 * A map with a copy at every member of a group. Reads are local. All members apply the changes in one order, and a joiner receives the map. Keys are strings;
 * values are plain data: objects, arrays, maps, sets, dates, buffers, strings, numbers and booleans.
 */
export class ReplicatedMap<V> extends EventEmitter<MapEvents<V>> implements ReadonlyMap<string, V> {
  readonly #group: Group
  readonly #replica: Replica<MapEntries, MapChange>
  readonly #turns: UpdateTurns
  /** By id: whether a conditional change of this member was written; undefined: it has not arrived. */
  readonly #results = new Map<number, boolean | undefined>()

  /** Opens the map with that name. Resolves when this member has its entries. */
  static async open<V>(
    joining: Group | Promise<Group>,
    name: string,
    { signal }: MapOptions = {},
  ): Promise<ReplicatedMap<V>> {
    checkKey(name, 'the name of a map')
    checkSignal(signal)
    const group = isThenable(joining) ? await abortable(joining, signal) : joining
    return new ReplicatedMap(group, await group.replicate(MAP_PREFIX + name, { ...MAP_MACHINE, signal }))
  }

  private constructor(group: Group, replica: Replica<MapEntries, MapChange>) {
    super()
    this.#group = group
    this.#replica = replica
    this.#turns = new UpdateTurns(group, replica.name)
    replica.on('change', (change, origin) => this.#changed(change, origin))
    replica.on('replaced', () => this.emit('replaced'))
    this.#watchListeners()
  }

  get size(): number {
    return this.#replica.state.size
  }

  get(key: string): V | undefined {
    const entry = this.#replica.state.get(key)
    return entry && expose<V>(entry)
  }

  has(key: string): boolean {
    return this.#replica.state.has(key)
  }

  keys(): MapIterator<string> {
    return this.#replica.state.keys()
  }

  *values(): Generator<V, undefined> {
    for (const entry of this.#replica.state.values()) yield expose<V>(entry)
  }

  *entries(): Generator<[string, V], undefined> {
    for (const [key, entry] of this.#replica.state) yield [key, expose<V>(entry)]
  }

  [Symbol.iterator](): Generator<[string, V], undefined> {
    return this.entries()
  }

  forEach(each: (value: V, key: string, map: ReadonlyMap<string, V>) => void): void {
    for (const [key, value] of this) each(value, key, this)
  }

  /**
   * Stores the value as it is at this call. Resolves when every member holds the change, and this one has applied it.
   * @throws ERR_TUTTI_OPTION if a part of the value cannot be stored
   */
  async set(key: string, value: V, { signal }: MapOptions = {}): Promise<void> {
    checkWrite(key, signal)
    await this.#replica.send({ set: key, value }, { signal })
  }

  async delete(key: string, { signal }: MapOptions = {}): Promise<void> {
    checkWrite(key, signal)
    await this.#replica.send({ delete: key }, { signal })
  }

  async clear({ signal }: MapOptions = {}): Promise<void> {
    checkSignal(signal)
    await this.#replica.send({ clear: true }, { signal })
  }

  /**
   * Computes a new value from the present one, and repeats that if another change of the key came first. So no change is lost.
   * @param change  gets a copy of the present value, or undefined; it may be called several times. Other updates of the key wait for it, so it must not wait for them.
   * @returns the value that was written
   */
  async update(
    key: string,
    change: (value: V | undefined) => V | PromiseLike<V>,
    { signal }: MapOptions = {},
  ): Promise<V> {
    checkWrite(key, signal)
    checkFunction(change, 'update')
    let value!: V
    const attempt = async () => {
      throwIfAborted(signal)
      const { state } = this.#replica
      const entry = state.get(key)
      const result = change(copyValue(entry?.value as V | undefined))
      value = isThenable(result) ? await this.#awaitCallback(key, result, signal) : result
      // The versions of a replaced copy mean nothing in the new one. A write that has merely lost a race is sent, so that the winner learns of the conflict.
      return state === this.#replica.state && (await this.#setIf(key, value, entry?.index ?? 0, signal)) === 'written'
    }
    await this.#turns.run(key, attempt, signal)
    return value
  }

  /** Writes a value only if the key has none. Returns whether it was written. */
  async add(key: string, value: V, { signal }: MapOptions = {}): Promise<boolean> {
    checkWrite(key, signal)
    // A second attempt must not see what the caller has done to the value since.
    const original = copyValue({ value })
    while (!this.has(key)) {
      const outcome = await this.#setIf(key, original.value, 0, signal)
      if (outcome !== 'unsent') return outcome === 'written'
    }
    return false
  }

  /** Ends this member's copy of the map. */
  close(): void {
    this.#replica.close()
  }

  override removeAllListeners(...event: [event?: unknown]): this {
    super.removeAllListeners(...event)
    if (event.length === 0) this.#watchListeners()
    return this
  }

  /** The replica warns of a discarded copy unless it has a listener, so it has one only while the map does. */
  #watchListeners(): void {
    const forward = (entries: MapEntries) =>
      this.emit('discarded', new Map(Array.from(entries, ([key, entry]) => [key, expose<V>(entry)])))
    const isUnheard = (event: unknown) => event === 'discarded' && this.listenerCount('discarded') === 0
    const emitter = this as EventEmitter
    emitter.on('newListener', event => isUnheard(event) && this.#replica.on('discarded', forward))
    emitter.on('removeListener', event => isUnheard(event) && this.#replica.off('discarded', forward))
  }

  #awaitCallback(key: string, result: PromiseLike<V>, signal: AbortSignal | undefined): Promise<V> {
    const problem = `the callback that updates ${key} in the ${this.#replica.name} has not settled`
    const remedy = `${problem}: check what it awaits, which must not be another update of that key`
    return this.#group.watchCallback(abortable(result, signal), remedy)
  }

  /** Writes a value if the entry still has the version `ifIndex`. */
  async #setIf(
    key: string,
    value: V,
    ifIndex: number,
    signal: AbortSignal | undefined,
  ): Promise<'written' | 'conflict' | 'unsent'> {
    const id = (lastIds.get(this.#group) ?? 0) + 1
    lastIds.set(this.#group, id)
    this.#results.set(id, undefined)
    try {
      await this.#replica.send({ set: key, value, ifIndex, id }, { signal, conditional: true })
      const isWritten = this.#results.get(id)
      if (isWritten !== undefined) return isWritten ? 'written' : 'conflict'
    } catch (error) {
      if (error instanceof TuttiError && error.code === 'ERR_TUTTI_EXCLUDED' && !this.#group.signal.aborted)
        return 'unsent'
      throw error
    } finally {
      this.#results.delete(id)
    }
    // This member was excluded, and has received entries that contain the change or the one that prevented it.
    const why = `the group excluded this member while it wrote ${key}: read the entry before you write it again`
    throw new TuttiError('ERR_TUTTI_FATE_UNKNOWN', why)
  }

  #changed(change: MapChange, { from, version }: ChangeOrigin): void {
    if ('clear' in change) return void this.emit('clear', from)
    if ('delete' in change) return void this.emit('change', change.delete, undefined, from)
    if (change.id === undefined && this.listenerCount('change') === 0) return
    const entry = this.#replica.state.get(change.set)
    const isWritten = entry?.index === version && Object.is(entry.value, change.value)
    if (change.id !== undefined) {
      const isOwn = from.incarnation === this.#group.self.incarnation
      if (isOwn && this.#results.has(change.id)) this.#results.set(change.id, isWritten)
      this.#turns.decided(change, from, isWritten)
    }
    if (isWritten && this.listenerCount('change') > 0) this.emit('change', change.set, expose<V>(entry), from)
  }
}

const EXPOSED = Symbol('exposed')

/** The application gets a copy of a value, made at the first read. If it changes that, snapshots and updates still see what was written. */
function expose<V>(entry: MapEntry & { [EXPOSED]?: unknown }): V {
  if (typeof entry.value !== 'object') return entry.value as V
  entry[EXPOSED] ??= copyValue(entry.value)
  return entry[EXPOSED] as V
}

function checkWrite(key: string, signal: AbortSignal | undefined): void {
  checkKey(key, 'the key of a map')
  checkSignal(signal)
  throwIfAborted(signal)
}

function isThenable<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof (value as PromiseLike<T> | undefined)?.then === 'function'
}
