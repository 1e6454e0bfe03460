import { invariant, messageOf, stateError, type TuttiError } from '../../errors.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Member } from '../../types.js'
import { hasFeature, MACHINES, OUTCOMES, SHARED_STATE } from '../../wire/features.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { pack, packState } from '../msgpack/index.js'
import { type StateTraits, traitsOf } from './built-in.js'
import { CustomMachine } from './custom-machine.js'
import {
  applyChange,
  type ChangeFaults,
  type EncodedChange,
  enterView,
  type IndexedState,
  replaying,
  SKIPPED,
  stepsOf,
} from './machine.js'
import type { ChangeOrigin, Machine } from './options.js'
import { FOLLOWS } from './options.js'
import type { ReplicaLog } from './replica-log.js'
import { restore, type StateSnapshot, snapshotOf } from './snapshot.js'
import { IncomingSnapshot } from './snapshot-exchange.js'
import { branch, commonCount, UNCHANGED, type Version, versionAt } from './version.js'

/** A longer backlog is applied over several turns before the new state replaces the old one. */
const BACKLOG_MAX = 1_000

/** The owner of a copy. */
export interface CopyListener {
  onChange(change: unknown, origin: ChangeOrigin): void
  /** A view has changed the state. */
  onChangeByView(): void
  onApplyError(error: unknown): void
  onReplaced(): void
  onDiscarded(state: unknown): void
  /** The copy has become current. */
  onCurrent(): void
  onSuspended(): void
  /** Logs the initial value of a state that the log does not know. Resolves to the index of that record, if any. */
  recordInitial(state: unknown): Promise<number | undefined>
  /** The copy cannot become current. */
  onError(error: TuttiError): void
}

/** A member's position in the total order of its group. */
export interface SequencePosition {
  readonly view: AgreedView
  /** Index of the last message of a replicated state. */
  readonly index: number
}

export interface CopySnapshot extends StateSnapshot {
  readonly name: string
  /** Index of the last change in it. */
  readonly index: number
}

/** The changes that arrive while a state is loaded. */
interface Backlog {
  readonly changes: EncodedChange[]
  /** The version after these changes. */
  version: Version
  isLoading: boolean
}

/**
 * The data of one replicated state at this member. A *current* copy applies each change as it is delivered. A suspended
 * one keeps its data, readable and on offer to the group, until another state has been loaded in full.
 */
export class Copy {
  readonly name: string
  readonly id: number
  readonly machine: Machine
  readonly traits: StateTraits
  isCurrent = false
  /** Null while there is no data. */
  version: Version | null = null
  incoming: IncomingSnapshot | undefined
  /** Rises whenever the state continues without changes that may have been confirmed. */
  losses = 0
  readonly #context: MemberContext
  readonly #log: ReplicaLog | undefined
  readonly #position: SequencePosition
  readonly #listener: CopyListener
  readonly #liveFaults: ChangeFaults
  readonly #replayFaults: ChangeFaults
  #data: IndexedState = { state: undefined, index: 0 }
  #backlog: Backlog | undefined
  /** Where the copy was last current. */
  #suspendedAt: SequencePosition | undefined
  /** The number of changes that all surviving members are known to have too. */
  #stableCount = 0
  /** Later changes were not safe, and may lie beyond the cut that excluded this member. */
  #hasUnstableTail = false
  /** Index of the last change that the copy has applied or kept since it was suspended. */
  #takenIndex = 0
  /** The copy has been current in a view with the feature MACHINES. From then on, no snapshot of it is lossy. */
  #isUpgraded = false

  /** @param position  an object that is updated as the member advances */
  constructor(
    name: string,
    id: number,
    machine: Machine,
    position: SequencePosition,
    log: ReplicaLog | undefined,
    context: MemberContext,
    listener: CopyListener,
  ) {
    this.name = name
    this.id = id
    this.machine = machine
    this.traits = traitsOf(name)
    this.#position = position
    this.#log = log
    this.#context = context
    this.#listener = listener
    const warn =
      (what: string) =>
      (error: unknown, { index, from }: ChangeOrigin) =>
        context.reporter.warn(
          'TUTTI_BAD_CHANGE',
          `replicated state ${name}: change ${index} from ${from.name} ${what}: ${messageOf(error)}`,
        )
    const undecodable = warn('cannot be decoded, and is skipped')
    this.#liveFaults = { onUndecodable: undecodable, onThrow: error => listener.onApplyError(error) }
    this.#replayFaults = { onUndecodable: undecodable, onThrow: warn('made apply throw in the replay of the log') }
  }

  get state(): unknown {
    return this.#data.state
  }

  get isLoading(): boolean {
    return this.#backlog?.isLoading === true
  }

  /** The number of results that the state has ever recorded. */
  get recorded(): number {
    return this.#data.results?.recorded ?? 0
  }

  /** Whether the copy is the state at this member's place in the total order. One from a checkpoint can be ahead. */
  get isInStep(): boolean {
    return this.isCurrent && this.#data.index <= this.#position.index
  }

  /** @param isReaderUpgraded  false if a member without the feature MACHINES may read it, as with a checkpoint */
  snapshot(isReaderUpgraded = false): CopySnapshot {
    const { index, results } = this.#data
    const keepsGraph = isReaderUpgraded || this.#isUpgraded || results !== undefined
    // Before 0.2: members cannot decode `undefined` in a list, which `pack` turns into null as they do.
    const encode = hasFeature(this.#position.view, SHARED_STATE) ? packState : pack
    const tree = keepsGraph && encode === packState ? undefined : { readers: 'members before tutti 0.4', encode }
    return { name: this.name, index, ...snapshotOf(this.machine, this.#data, tree) }
  }

  /** Applies a change that is not void, or adds it to the backlog. @param version  the version after the change */
  change(change: EncodedChange, version: Version, isSafe: boolean): void {
    if (!this.isCurrent && this.#backlog === undefined) return
    invariant(change.origin.index > this.#takenIndex, 'a copy takes changes in the order of their indexes')
    this.#takenIndex = change.origin.index
    this.renumber(version)
    if (!this.isCurrent) return void this.#backlog!.changes.push(change)
    if (isSafe) this.#stableCount = version.count
    this.#apply(change, this.#liveFaults)
  }

  /** Sets the version of the state that this copy has, or is loading. */
  renumber(version: Version): void {
    if (this.isCurrent) this.version = version
    else if (this.#backlog !== undefined) this.#backlog.version = version
  }

  /** This member has survived a view change, so all other survivors have its changes. */
  onStayed(): void {
    if (this.isCurrent) this.#stableCount = this.version!.count
  }

  /** Passes the current view to `Machine.enterView`, unless the state is from a checkpoint that is ahead of it. */
  followView(): void {
    const { view } = this.#position
    if (this.isCurrent && hasFeature(view, MACHINES)) this.#isUpgraded = true
    if (this.isInStep) this.#enterView(view.members)
  }

  /**
   * Branches the version after an exclusion: the last unsafe changes may differ from the group's of the same number.
   */
  onRejoined(incarnation: string): void {
    if (this.version === null || this.version.count <= this.#stableCount) return
    this.version = branch(this.version, incarnation, this.#stableCount)
    this.#hasUnstableTail = true
  }

  /** Stops applying changes, and gives up a state that is being loaded. */
  suspend(): void {
    this.incoming?.cancel()
    this.incoming = this.#backlog = undefined
    this.#takenIndex = 0
    if (!this.isCurrent) return
    this.isCurrent = false
    this.#suspendedAt = { view: this.#position.view, index: this.#position.index }
    this.#listener.onSuspended()
  }

  /** The state was dropped, so the data must not be offered to the group again. */
  disown(): void {
    this.suspend()
    if ((this.version?.count ?? 0) > 0) this.#listener.onDiscarded(this.state)
    this.version = null
    this.losses++
  }

  /**
   * Keeps the changes from here on, for the state that will be loaded.
   * @param version  the version at this place in the total order
   */
  beginBacklog(version: Version): void {
    this.#backlog = { changes: [], version, isLoading: false }
  }

  /** Accepts the parts of a snapshot. They can overtake this member's own request in the total order. */
  expect(provider: Member, transfer: number): void {
    this.incoming = new IncomingSnapshot(provider, transfer)
  }

  /** Loads the snapshot that `expect` has announced. */
  loadSnapshot(): void {
    const incoming = this.incoming!
    void this.#load('restore failed', async () => {
      const content = await restore(this.machine, incoming, this.#context.budget)
      return { ...content, index: incoming.index! }
    })
  }

  /** Becomes current with the copy's own data, or else with the initial state. */
  resume(): void {
    // In another lineage the indexes begin again.
    this.#data.index = 0
    let data = this.#data
    try {
      if (this.version === null) data = { state: this.machine.initial(), index: 0 }
    } catch (error) {
      return this.fail('initial failed', error)
    }
    this.#install(data)
  }

  /** The group continues without the latest changes. Every other member will load this copy or discard its own. */
  noteLoss(): void {
    this.losses++
    if (this.version !== null && hasFeature(this.#position.view, OUTCOMES)) this.machine.noteLoss?.(this.state)
  }

  /** Loads the state from this member's log. @param upTo  index at which the backlog begins */
  loadFromLog(upTo: number): void {
    const log = this.#log!
    const backlog = this.#backlog
    // An exclusion may have come between a custom state's `initial` and its record.
    const isBlank = this.version === null || (this.version.count === 0 && this.machine instanceof CustomMachine)
    const since = isBlank || this.machine[FOLLOWS] ? undefined : this.#suspendedAt
    void this.#load('initial failed, or the log cannot be read', async () => {
      await log.whenComplete(upTo)
      if (since?.view.logged && log.has(since.view, since.index)) {
        const position = { view: this.#position.view, index: since.index }
        const machine = replaying(this.machine)
        const apply = (change: EncodedChange): void => {
          if (backlog !== this.#backlog) return
          position.index = change.origin.index
          this.#suspendedAt = position
          this.#apply(change, this.#replayFaults, machine)
        }
        if (await log.replay(this.name, since.index, upTo, apply)) return this.#data
      }
      const loaded = await log.load(this.name, this.machine, upTo, this.#replayFaults)
      const isNew = loaded.isNew && backlog === this.#backlog
      const recordIndex = isNew ? await this.#listener.recordInitial(loaded.state) : undefined
      if (recordIndex === undefined || backlog !== this.#backlog) return loaded
      // The record of another member may have come first.
      await log.whenComplete(recordIndex)
      return log.load(this.name, this.machine, recordIndex, this.#replayFaults)
    })
  }

  fail(what: string, cause: unknown): void {
    this.#listener.onError(stateError(`replicated state ${this.name}: ${what}`, cause))
  }

  async #load(failure: string, read: () => Promise<IndexedState>): Promise<void> {
    const backlog = this.#backlog!
    const isWanted = (): boolean => backlog === this.#backlog
    backlog.isLoading = true
    let data: IndexedState
    try {
      data = await read()
    } catch (error) {
      // The member steps out to replace a damaged log, and then loads the copy again.
      return isWanted() && !this.#context.journal?.heals(error) ? this.fail(failure, error) : undefined
    }
    const { budget } = this.#context
    // A pass that does not shorten the backlog is the last one: the writers are faster than these slices.
    let before = Number.POSITIVE_INFINITY
    while (data !== this.#data && backlog.changes.length > BACKLOG_MAX && backlog.changes.length < before) {
      before = backlog.changes.length
      for (const change of backlog.changes.splice(0)) {
        if (!isWanted()) return
        applyChange(this.machine, data, change, this.#liveFaults)
        if (budget.spend(stepsOf(change.bytes))) await budget.renewed()
      }
    }
    if (isWanted()) this.#install(data)
  }

  #install(data: IndexedState): void {
    const { changes, version } = this.#backlog!
    const { view } = this.#position
    const former = this.#data
    const isReplaced = data !== former && this.#suspendedAt !== undefined
    const reportLoss = isReplaced ? this.#lossReport(former, version) : undefined
    this.#data = data
    this.version = view.logged
      ? versionAt(view.lineage, Math.max(data.index, changes.at(-1)?.origin.index ?? 0))
      : version
    this.#stableCount = this.version.count - changes.length
    this.#hasUnstableTail = false
    this.incoming = this.#backlog = undefined
    this.isCurrent = true
    if (isReplaced) this.#listener.onReplaced()
    // A listener may close the copy.
    for (const change of changes) if (this.isCurrent) this.#apply(change, this.#liveFaults)
    this.followView()
    reportLoss?.()
    if (this.isCurrent) this.#listener.onCurrent()
  }

  /** If the state of version `next` may lack changes of the former one, returns a function that reports that. */
  #lossReport({ state, index }: IndexedState, next: Version): (() => void) | undefined {
    const own = this.version ?? UNCHANGED
    const { view, index: upTo } = this.#position
    const last = this.#suspendedAt!.view
    const report = (): void => {
      // Within a lineage, logs lose only changes that were never confirmed.
      if (!view.logged || last.lineage !== view.lineage) this.losses++
      this.#listener.onDiscarded(state)
    }
    if (own.count === 0) return undefined
    if (!view.logged || !last.logged)
      return commonCount(own, next) < (this.#hasUnstableTail ? this.#stableCount : own.count) ? report : undefined
    const log = this.#log
    if (log === undefined) return undefined
    const isKept = (): boolean => log.has(last, index) ?? last.lineage === view.lineage
    return () => void log.whenComplete(upTo).then(() => isKept() || report(), report)
  }

  #apply(encoded: EncodedChange, faults: ChangeFaults, machine = this.machine): void {
    if (encoded.origin.index > this.#data.index) this.#enterView(encoded.members)
    const change = applyChange(machine, this.#data, encoded, faults)
    if (change === SKIPPED) return
    this.#log?.fitFormat(this.machine, change)
    this.#listener.onChange(change, encoded.origin)
  }

  #enterView(members: readonly Member[]): void {
    if (enterView(this.machine, this.#data, members)) this.#listener.onChangeByView()
  }
}
