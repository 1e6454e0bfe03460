import { EventEmitter } from 'node:events'
import { type Deferred, deferred } from '../async.js'
import { TuttiError } from '../errors.js'
import type { ReplicaSnapshot } from '../log/checkpoint-state.js'
import { pack, unpack } from '../services/msgpack.js'
import {
  type ChangeOptions,
  type ChangeOrigin,
  type ReplicaOptions,
  restoreWhole,
  snapshotWhole,
} from '../services/replica-options.js'
import type { Member } from '../types.js'
import type { LoggedChange, ReplicaLink, ReplicaLog } from './replica-link.js'

interface ReplicaEvents<State, Change> {
  /** A change has been applied. */
  change: [change: Change, origin: ChangeOrigin]
  /** This member has received the state of the others again, because its own one did not count any longer. */
  replaced: [state: State]
  /** This member has lost a copy with changes that the group's state lacks. */
  discarded: [state: State]
}

/**
 * This member's copy of a replicated state; `group.replicate` creates it.
 *
 * A member without the state sends a search in total order, and every other member answers. It fetches the state from a member that has it, and keeps the
 * changes since its search meanwhile. If several members search at the same time, each waits for those whose search came earlier. If no member is before it,
 * it begins with the initial state.
 */
export class Replica<State, Request> extends EventEmitter<ReplicaEvents<State, Request>> {
  readonly name: string
  readonly #options: ReplicaOptions<State, Request>
  readonly #link: ReplicaLink
  #state: State | undefined
  #hasState = false
  /** The application has had the state. */
  #wasReady = false
  #ready: Deferred<void> = deferred()
  #isReady = false
  #search = 0
  /** Index of the search in total order; null: it has not come back yet. */
  #place: number | null = null
  /** The members that have to answer. */
  #asked: readonly Member[] = []
  /** By incarnation: their places; null: this member comes first. An answer may arrive before the search has its own place. */
  readonly #answers = new Map<string, number | null>()
  #provider: Member | null = null
  /** A member that was asked has left, and may have given the state to members that were not. */
  #isOutdated = false
  /** The last search that no other member could answer. */
  #recalled = 0
  /** Incarnations of the members that have searched after this one. */
  readonly #later = new Set<string>()
  #parts: Uint8Array[] = []
  /** Changes since the search was sent. One that waited for a quorum can be the first message of a lineage, before the search. */
  #held: LoggedChange[] = []
  /** Members that wait for the state of this one. */
  #waiting: { readonly member: Member; readonly search: number }[] = []
  /** Index of the last change that was applied. */
  #index = 0
  /** Number of cuts in the log when this member last had the state of the group. */
  #cuts = 0
  /** @internal This member has no log, and waits until a member with one opens the state. */
  awaitsLog = false

  /** @internal */
  constructor(name: string, options: ReplicaOptions<State, Request>, link: ReplicaLink) {
    super()
    this.name = name
    this.#options = options
    this.#link = link
    this.#ready.promise.catch(() => {})
  }

  /** The state of this member, which may be a few milliseconds old. Do not change it. */
  get state(): State {
    return this.#state as State
  }

  /**
   * Changes the state at every member. Resolves when this member has applied the change and every member has received it.
   * With `safe: false` the change arrives sooner, and the promise resolves when it is on its way. If the group excludes this member then, the change may be lost.
   */
  async send(change: Request, { safe = true }: ChangeOptions = {}): Promise<void> {
    await this.#ready.promise
    try {
      await this.#link.change(pack(change), safe)
    } catch (error) {
      // If the group has excluded this member, the caller finds the state of the others, and can see in it whether the change was applied.
      await this.#ready.promise.catch(() => {})
      throw error
    }
    await this.#ready.promise
  }

  /** Ends this member's copy. The others keep theirs. */
  close(): void {
    this.#end(new TuttiError('ERR_TUTTI_LEFT', `this member has closed the replicated state ${this.name}`))
  }

  /** Calls that wait for the state, and later ones, reject with the error. */
  #end(error: TuttiError): void {
    this.#ready.reject(error)
    this.#ready = deferred()
    this.#ready.promise.catch(() => {})
    this.#ready.reject(error)
    for (const { member, search } of this.#waiting.splice(0)) this.#link.refuse(member, search)
    this.#link.closed()
  }

  /** @internal Undefined: this member does not have the state. */
  get snapshot(): ReplicaSnapshot | undefined {
    if (!this.#hasState) return undefined
    const { snapshot = snapshotWhole } = this.#options
    return { name: this.name, index: this.#index, chunks: snapshot(this.state) }
  }

  /** @internal This member cannot receive the state. */
  fail(error: Error): void {
    this.#ready.reject(error)
  }

  /** Code of the application has thrown an error, so this member cannot have the state. */
  #fail(what: string, cause: unknown): void {
    const why = cause instanceof Error ? cause.message : String(cause)
    const error = new TuttiError('ERR_TUTTI_STATE', `replicated state ${this.name}: ${what}: ${why}`, { cause })
    const wasOpen = this.#wasReady
    this.#end(error)
    if (wasOpen) this.#link.failed(error)
  }

  /** @internal Resolves when this member has the state. */
  get ready(): Promise<void> {
    return this.#ready.promise
  }

  /** @internal This life of the member has ended. The next one begins with a search. */
  abandon(): void {
    if (!this.#isReady) return
    this.#isReady = false
    this.#ready = deferred()
    this.#ready.promise.catch(() => {})
  }

  /** @internal This member has no state, or its own one does not count any longer. */
  search(): void {
    this.abandon()
    this.#hasState = false
    this.#place = null
    this.#asked = []
    this.#answers.clear()
    this.#later.clear()
    this.#provider = null
    this.#isOutdated = this.awaitsLog = false
    this.#parts = []
    this.#held = []
    this.#link.search(++this.#search)
  }

  /** @internal The search has its place in the total order. @param others  the other members of the view */
  searched(search: number, place: number, others: readonly Member[]): void {
    if (search !== this.#search) return
    this.#place = place
    this.#asked = others
    this.#choose()
  }

  /** @internal The answer to the search of another member; null: that member comes first. */
  get place(): number | null {
    if (this.#link.lacksLog()) return null
    return this.#hasState ? 0 : this.#place
  }

  /** @internal */
  answered(member: Member, search: number, place: number | null): void {
    if (search !== this.#search) return
    this.#answers.set(member.incarnation, this.#later.has(member.incarnation) ? null : place)
    this.#choose()
  }

  /** @internal Another member searches, so it has no state. If this one waited for it, each would wait for the other. */
  overtake(member: Member): void {
    if (this.#place === null || this.#hasState) return
    this.#later.add(member.incarnation)
    this.#isOutdated ||= this.#link.lacksLog() && !this.#link.lacksLog(member)
    this.#pass(member)
  }

  /** @internal The member has closed its copy. */
  refused(member: Member, search: number): void {
    if (search === this.#search) this.#pass(member)
  }

  /** The member cannot give the state. */
  #pass({ incarnation }: Member): void {
    this.#answers.set(incarnation, null)
    if (this.#provider?.incarnation === incarnation) {
      this.#provider = null
      this.#parts = []
    }
    this.#choose()
  }

  /** @internal The member's `snapshot` has thrown an error. */
  denied(member: Member, search: number, why: string): void {
    if (search === this.#search && member.incarnation === this.#provider?.incarnation)
      this.#fail(`snapshot failed at ${member.name}`, why)
  }

  /** @internal Members have left. */
  left(gone: readonly Member[]): void {
    const isGone = (member: Member) => gone.some(({ incarnation }) => incarnation === member.incarnation)
    this.#waiting = this.#waiting.filter(({ member }) => !isGone(member))
    if (this.#provider !== null && isGone(this.#provider)) return this.search()
    const mayHaveGiven = (member: Member) => isGone(member) && this.#answers.get(member.incarnation) !== null
    this.#isOutdated ||= this.#asked.some(mayHaveGiven)
    this.#asked = this.#asked.filter(member => !isGone(member))
    this.#choose()
  }

  /** @internal A member asks for the state. */
  fetched(member: Member, search: number): void {
    if (this.#hasState) this.#give(member, search)
    else this.#waiting.push({ member, search })
  }

  /** @internal A part of the state; null: it is complete, and `index` is that of the last change in it. */
  received(from: Member, search: number, part: Uint8Array | null, index: number): void {
    if (search !== this.#search || from.incarnation !== this.#provider?.incarnation) return
    if (part !== null) return void this.#parts.push(part)
    const { restore = restoreWhole<State> } = this.#options
    const isReplaced = this.#wasReady
    let state: State
    try {
      state = restore(this.#parts)
    } catch (error) {
      return this.#fail('restore failed', error)
    }
    this.#begin(state, index, isReplaced)
  }

  /** @internal A change in total order. */
  changed(change: LoggedChange): void {
    if (this.#hasState) this.#apply(change)
    // A change that waited while this member was separated comes before the search. If nobody has the state, it belongs to the former one.
    else if (this.#place !== null || this.#state !== undefined) this.#held.push(change)
  }

  /** Asks a member for the state once all have answered. */
  #choose(): void {
    const answers = this.#answers
    const hasAnswered = ({ incarnation }: Member) => answers.has(incarnation)
    if (this.#place === null || this.#hasState || this.#provider !== null || !this.#asked.every(hasAnswered)) return
    const placeOf = ({ incarnation }: Member) => answers.get(incarnation) ?? Number.POSITIVE_INFINITY
    const [first] = this.#asked.toSorted((a, b) => placeOf(a) - placeOf(b))
    if (first === undefined || answers.get(first.incarnation) === null) {
      if (this.#isOutdated) return this.search()
      this.awaitsLog = this.#link.lacksLog()
      if (this.awaitsLog) return this.#link.waits()
      const failed = (error: unknown) => this.#fail('initial failed, or the log cannot be read', error)
      return void this.#recall(this.#search, this.#place).catch(failed)
    }
    this.#provider = first
    this.#link.fetch(first, this.#search)
  }

  /** No member has the state, so this one begins with its own. With a log, that is the result of all changes in it. @param upTo  index of the last one */
  async #recall(search: number, upTo: number): Promise<void> {
    if (this.#recalled === search) return
    this.#recalled = search
    const log = await this.#link.log(upTo)
    if (search !== this.#search) return
    // In another lineage the indexes begin again, unless there is a log.
    if (log === null) return this.#begin(this.#state ?? this.#options.initial(), 0)
    // After a cut, the state may have changes that the group has lost.
    if (this.#state === undefined || this.#cuts !== this.#link.cuts()) {
      const { state, index } = await this.#load(log)
      if (search === this.#search) this.#begin(state, index, this.#wasReady)
      return
    }
    for await (const change of log.changes) if (search === this.#search) this.#apply(change)
    if (search === this.#search) this.#begin(this.state, this.#index)
  }

  /** Computes the state from the last checkpoint and the changes since then. */
  async #load({ saved, changes }: ReplicaLog): Promise<{ state: State; index: number }> {
    const { restore = restoreWhole<State> } = this.#options
    const parts: Uint8Array[] = []
    for await (const part of saved?.chunks ?? []) parts.push(part)
    let state = saved === undefined ? this.#options.initial() : restore(parts)
    let index = saved?.index ?? 0
    for await (const { bytes, origin } of changes) {
      if (origin.index <= index) continue
      index = origin.index
      state = this.#next(state, unpack(bytes), origin)
    }
    return { state, index }
  }

  /** This member has the state now. */
  #begin(state: State, index: number, isReplaced = false): void {
    this.#state = state
    this.#index = index
    this.#cuts = this.#link.cuts()
    this.#hasState = this.#wasReady = true
    this.#provider = null
    this.#parts = []
    if (isReplaced) this.#safely(() => this.emit('replaced', state))
    for (const change of this.#held.splice(0)) this.#apply(change)
    for (const { member, search } of this.#waiting.splice(0)) this.#give(member, search)
    this.#isReady = true
    this.#ready.resolve()
  }

  #give(to: Member, search: number): void {
    const { snapshot = snapshotWhole } = this.#options
    this.#link.give(to, search, () => snapshot(this.state), this.#index)
  }

  #safely(call: () => void): void {
    try {
      call()
    } catch (error) {
      this.#link.failed(error)
    }
  }

  #apply({ bytes, origin }: LoggedChange): void {
    // The change is part of the state that this member has received.
    if (origin.index <= this.#index) return
    this.#index = origin.index
    const change = unpack<Request>(bytes)
    this.#state = this.#next(this.state, change, origin)
    this.#safely(() => this.emit('change', change, origin))
  }

  /** The state after a change. An error must not keep the changes that follow from this member. */
  #next(state: State, change: Request, origin: ChangeOrigin): State {
    let next: State | undefined
    this.#safely(() => {
      next = this.#options.apply(state, change, origin)
    })
    return next === undefined ? state : next
  }
}
