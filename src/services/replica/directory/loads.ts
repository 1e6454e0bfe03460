import type { ClockPort } from '../../../base/ports.js'
import type { AgreedView } from '../../../wire/view-codec.js'
import type { Directory } from './directory.js'

/** A loading member may be silent for this share of the time that it has loaded, besides the timeout. */
const PATIENCE_SHARE = 0.1
const PATIENCE_MS_MAX = 10_000

/** Stands for the application's `state`, or the log. */
const GROUP_STATE = Symbol('group state')

interface Load {
  /** The names of the states that the member is loading. */
  readonly states: Set<string | symbol>
  readonly beginMs: number
  /** When the member finished loading the last of them. Infinite until then. */
  endMs: number
}

/**
 * Extends the failure timeout of members that are loading a state. V8 pauses to rehash a growing Map or to compact the
 * heap, and slicing the work does not shorten that. The pauses grow with the state and the host's load, as the loading
 * time does. After an exclusion, the next transfer would fail at the same point.
 */
export class Loads {
  readonly #clock: ClockPort
  /** By incarnation. */
  readonly #loads = new Map<string, Load>()
  /** By incarnation: the patience for which a member has asked in a view. See `PauseAnnouncer`. */
  readonly #pauses = new Map<string, { readonly view: number; readonly ms: number }>()
  /** Incarnations of the members that keep the log of the group. */
  #loggers: ReadonlySet<string> = new Set()

  constructor(clock: ClockPort) {
    this.#clock = clock
  }

  /**
   * By how much a silence of that member that began at `fromMs` may exceed the timeout. The heap is also collected just
   * after a load.
   */
  patienceMs(incarnation: string, fromMs: number): number {
    const load = this.#loads.get(incarnation)
    const pauseMs = this.#pauses.get(incarnation)?.ms ?? 0
    if (load === undefined) return pauseMs
    const ms = Math.min(PATIENCE_SHARE * (Math.min(fromMs, load.endMs) - load.beginMs), PATIENCE_MS_MAX)
    return fromMs <= load.endMs + ms ? Math.max(pauseMs, ms) : pauseMs
  }

  /** @param view  the notice can overtake that view at the gate */
  onPause(incarnation: string, patienceMs: number, view: number): void {
    this.#pauses.set(incarnation, { view, ms: Math.min(patienceMs, PATIENCE_MS_MAX) })
  }

  onView({ id, members, logged }: AgreedView): void {
    for (const [incarnation, { view }] of this.#pauses) if (view !== id) this.#pauses.delete(incarnation)
    this.#loggers = new Set(members.filter(({ hasLog }) => logged && hasLog).map(({ incarnation }) => incarnation))
    const present = new Set(members.map(({ incarnation }) => incarnation))
    for (const incarnation of this.#loads.keys()) if (!present.has(incarnation)) this.#loads.delete(incarnation)
    for (const { incarnation, state } of members) this.#set(incarnation, GROUP_STATE, state === 'awaited')
  }

  /** Updates all members from a new directory. */
  onDirectory(directory: Directory): void {
    for (const [incarnation, { states }] of this.#loads)
      for (const name of states) if (typeof name === 'string') this.update(directory, incarnation, name)
    for (const { name, statuses } of directory.entries.values())
      for (const incarnation of statuses.keys()) this.update(directory, incarnation, name)
  }

  /** Updates one member, whose status for that state may have changed. */
  update(directory: Directory, incarnation: string, name: string): void {
    const role = directory.statusOf(name, incarnation)?.role
    // A member that finds no holder reads its log without another notice.
    this.#set(incarnation, name, role === 'receiving' || (role === 'seeking' && this.#loggers.has(incarnation)))
  }

  #set(incarnation: string, state: string | symbol, isLoading: boolean): void {
    const load = this.#loads.get(incarnation)
    if (!isLoading) {
      if (load?.states.delete(state) && load.states.size === 0) load.endMs = this.#clock.now()
      return
    }
    if (load?.states.size) load.states.add(state)
    else
      this.#loads.set(incarnation, {
        states: new Set([state]),
        beginMs: this.#clock.now(),
        endMs: Number.POSITIVE_INFINITY,
      })
  }
}
