// The changes of all states share the blocks of the log, so loading one state means reading those of all others too.
// An application that opens many states would read the log once for each. So a load may stash the other states that it
// passes, as undecoded bytes, and their own loads then read nothing.

import type { ReplicaSnapshot } from '../../../log/checkpoint-state.js'
import type { MemberContext } from '../../../runtime/context.js'
import type { LoggedEvent } from '../machine.js'

const BYTES_MAX = 256 << 20
/** The stash is emptied after this time without a load. */
const IDLE_MS = 10_000
/** About what a chunk or an event takes besides its bytes. */
export const ITEM_BYTES = 400

/** A change with its own bytes, so that it holds neither a block of the log nor a receive buffer in memory. */
export const keptEvent = (event: Extract<LoggedEvent, { kind: 'change' }>): LoggedEvent => ({
  ...event,
  change: { ...event.change, bytes: Buffer.from(event.change.bytes) },
})

export interface StashedState {
  saved?: ReplicaSnapshot
  readonly events: LoggedEvent[]
  bytes: number
}

/** The two ways to load a state. */
interface Load<T> {
  fromStash(state: StashedState): Promise<T>
  /** @param pass  takes the other states that the load meets */
  fromLog(pass: StashPass | undefined): Promise<T>
}

/** The states that one pass through the checkpoint and the log has kept. */
export class StashPass {
  bytes = 0
  /** Number of the newest checkpoint when the pass began. */
  readonly checkpoint: number | undefined
  /** @internal Users' compilers may lack its type. */
  readonly ended = Promise.withResolvers<void>()
  readonly #bytesMax: number
  readonly #mayBeLoaded: (name: string) => boolean
  /** Null for a state that is not kept. */
  readonly #states = new Map<string, StashedState | null>()
  /** By name: the index of the first event that was delivered after the pass began. The pass may have missed it. */
  readonly #changedAt = new Map<string, number>()
  #progress: 'reading' | 'complete' | 'void' = 'reading'

  constructor(checkpoint: number | undefined, bytesMax: number, mayBeLoaded: (name: string) => boolean) {
    this.checkpoint = checkpoint
    this.#bytesMax = bytesMax
    this.#mayBeLoaded = mayBeLoaded
  }

  wants(name: string): boolean {
    const state = this.#states.get(name)
    return this.#progress === 'reading' && (state === undefined ? this.#mayBeLoaded(name) : state !== null)
  }

  async keepSaved({ name, index, chunks: source }: ReplicaSnapshot): Promise<void> {
    const chunks: Uint8Array[] = []
    const state = this.#reserve(name, 0)
    if (state === undefined) return
    state.saved = { name, index, chunks }
    for await (const chunk of source) {
      if (this.#reserve(name, chunk.length) === undefined) return
      chunks.push(Buffer.from(chunk))
    }
  }

  keepEvent(event: LoggedEvent): void {
    if (event.kind === 'change') {
      this.#reserve(event.name, event.change.bytes.length)?.events.push(keptEvent(event))
    } else {
      const length = event.kind === 'initial' ? event.parts.reduce((sum, part) => sum + part.length, 0) : 0
      this.#reserve(event.name, length)?.events.push(event)
    }
  }

  /** The pass has met every event that was delivered before it began. Only then are its states of use. */
  complete(): void {
    if (this.#progress === 'reading') this.#progress = 'complete'
  }

  onDelivered(name: string, index: number): void {
    if (!this.#changedAt.has(name)) this.#changedAt.set(name, index)
  }

  /** Removes a state, and returns it if it has all events up to that index. */
  take(name: string, upTo: number): StashedState | undefined {
    const state = this.#remove(name)
    const isWhole = this.#progress === 'complete' && upTo < (this.#changedAt.get(name) ?? Number.POSITIVE_INFINITY)
    return isWhole ? state : undefined
  }

  void(): void {
    this.#progress = 'void'
    this.#states.clear()
    this.bytes = 0
  }

  /** Makes room for one more item of a state. Returns undefined, and gives the whole state up, if there is none. */
  #reserve(name: string, length: number): StashedState | undefined {
    const bytes = ITEM_BYTES + length
    if (!this.wants(name) || this.bytes + bytes > this.#bytesMax) return void this.#remove(name)
    let state = this.#states.get(name)
    if (!state) {
      state = { events: [], bytes: 0 }
      this.#states.set(name, state)
    }
    state.bytes += bytes
    this.bytes += bytes
    return state
  }

  #remove(name: string): StashedState | undefined {
    const state = this.#states.get(name) ?? undefined
    this.#states.set(name, null)
    this.bytes -= state?.bytes ?? 0
    return state
  }
}

/** Decides which loads stash other states, and lets later loads wait for these. */
export class StateStash {
  readonly #context: MemberContext
  readonly #bytesMax: number
  readonly #isCurrent: (name: string) => boolean
  #pass: StashPass | undefined
  /** The names of the loads that read the log now. */
  readonly #reading = new Set<string>()
  #loads = 0
  /** The loads since the stash was last idle or useful. */
  #misses = 0

  /** @param isCurrent  whether this member has that state open and up to date, so that it needs no load */
  constructor(context: MemberContext, bytesMax: number, isCurrent: (name: string) => boolean) {
    this.#context = context
    this.#bytesMax = Math.min(bytesMax, BYTES_MAX)
    this.#isCurrent = isCurrent
  }

  get bytes(): number {
    return this.#pass?.bytes ?? 0
  }

  /** Loads a state with all its events up to that index. */
  async load<T>(name: string, upTo: number, load: Load<T>): Promise<T> {
    const { driver } = this.#context
    if (this.#loads++ === 0) driver.cancel(this.clear)
    try {
      // A load that has waited for the same pass may have begun the next one.
      for (let pass = this.#pass; pass !== undefined; pass = pass === this.#pass ? undefined : this.#pass) {
        await pass.ended.promise
        if (pass.checkpoint !== this.#checkpoint) pass.void()
        const state = pass.take(name, upTo)
        if (state === undefined) continue
        this.#misses = 1
        return await load.fromStash(state)
      }
      return await this.#read(name, load)
    } finally {
      if (--this.#loads === 0) driver.after(IDLE_MS, this.clear)
    }
  }

  onDelivered(name: string, index: number): void {
    this.#pass?.onDelivered(name, index)
  }

  readonly clear = (): void => {
    this.#pass?.void()
    this.#pass = undefined
    this.#misses = 0
  }

  get #checkpoint(): number | undefined {
    return this.#context.journal!.port.checkpoints.at(-1)
  }

  /**
   * Only the second, fourth, eighth... miss in a row stashes states. So a lone load costs nothing more, and passes that
   * no load uses become rare.
   */
  async #read<T>(name: string, load: Load<T>): Promise<T> {
    const misses = ++this.#misses
    const mayBeLoaded = (other: string): boolean => !this.#reading.has(other) && !this.#isCurrent(other)
    const isDue = misses > 1 && Number.isInteger(Math.log2(misses))
    const pass = isDue ? new StashPass(this.#checkpoint, this.#bytesMax, mayBeLoaded) : undefined
    this.#pass = pass ?? this.#pass
    this.#reading.add(name)
    try {
      return await load.fromLog(pass)
    } finally {
      this.#reading.delete(name)
      pass?.ended.resolve()
    }
  }
}
