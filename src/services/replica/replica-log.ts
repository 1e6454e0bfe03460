import { messageOf } from '../../errors.js'
import { channelMessages } from '../../log/channel-messages.js'
import { type LoadedState, lastState, type ReplicaSnapshot, savedReplica } from '../../log/checkpoint-state.js'
import { MACHINES_LOG_VERSION, SEATS_LOG_VERSION } from '../../log/segment.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Journal } from '../../runtime/journal.js'
import { channelTag } from '../../wire/channel-tags.js'
import { MACHINES } from '../../wire/features.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { CollectedStates } from '../checkpoint/snapshot-source.js'
import { unpackState } from '../msgpack/index.js'
import { builtInMachine } from './built-in.js'
import {
  applyChange,
  type ChangeFaults,
  type EncodedChange,
  type IndexedState,
  type Machine,
  replaying,
  restore,
  snapshotOf,
  TurnBudget,
} from './machine.js'
import { REPLICAS_CHANNEL, type StoredState, TO_ALL } from './messages.js'

const TAG = channelTag(REPLICAS_CHANNEL)
/** How long a search for new changes counts. A joiner repeats its request several times in this period. */
const SEARCH_VALID_MS = 2_000

/** The last change of a state, or the message that dropped it. */
interface LastEvent {
  readonly index: number
  readonly isDrop: boolean
}

/** Receives a change; null if the state was dropped at that index. */
type Visit = (name: string, index: number, change: EncodedChange | null) => void

/** The replicated states in this member's log: the snapshots of the last checkpoint, and the changes since then. */
export class ReplicaLog {
  /** The features that a replay of the log is known to need. */
  features = 0
  readonly #journal: Journal
  readonly #context: MemberContext
  /** By name. Complete only if `#isScanned`; deliveries keep it up to date. */
  #lastEvents = new Map<string, LastEvent>()
  #isScanned = false
  /** The last search for new changes: the last record that it covers, and when it ended. */
  #searched = { record: 0, atMs: Number.NEGATIVE_INFINITY }
  #isSearching = false

  constructor(journal: Journal, context: MemberContext) {
    this.#journal = journal
    this.#context = context
  }

  /**
   * Whether a release that lacks these features would skip changes in a replay. A member that has restarted, or has not
   * opened the state, must read its log to know. Until it has, the result is undefined.
   */
  needsAny(features: number): boolean | undefined {
    if ((this.features & features) !== 0) return true
    if (this.#context.clock.now() < this.#searched.atMs + SEARCH_VALID_MS) return false
    if (!this.#isSearching) void this.#search()
    return undefined
  }

  delivered(name: string, index: number, isDrop: boolean): void {
    this.#lastEvents.set(name, { index, isDrop })
  }

  /** The log has that change. If earlier releases would skip it in a replay, they must refuse the log. */
  fitFormat(machine: Machine, change: unknown): void {
    if (typeof change === 'object' && change !== null) this.require(machine.extension?.neededByChange(change) ?? 0)
  }

  /** A replay needs these features. The log's format rises with the next record. */
  require(features: number): void {
    if (features === 0) return
    this.features |= features
    this.#journal.port.raiseVersion?.((features & MACHINES) === 0 ? SEATS_LOG_VERSION : MACHINES_LOG_VERSION)
  }

  /** The member has lost its view, so its log may be truncated and continued from that of another member. */
  invalidate(): void {
    this.#lastEvents = new Map()
    this.#isScanned = false
    this.#searched = { record: 0, atMs: Number.NEGATIVE_INFINITY }
  }

  /** Resolves when the log has the group's history up to that index. */
  async whenComplete(upTo: number): Promise<void> {
    const journal = this.#journal
    await new Promise<void>(resolve => journal.whenDelivered(upTo, resolve))
    await journal.whenWritten(journal.last)
  }

  /**
   * Whether the group's history has the messages up to `index` of a member that was last in `view`. Undefined if the
   * log cannot tell.
   */
  has({ lineage, id, tag }: AgreedView, index: number): boolean | undefined {
    const views = this.#journal.persisted.validViews
    const at = views.findLastIndex(({ view }) => view.lineage === lineage && (view.tag === tag || view.id < id))
    return at < 0 ? undefined : index <= (views[at + 1]?.index ?? index)
  }

  /** Computes a state. It has all changes up to that index, and may have later ones. */
  load(name: string, live: Machine, upTo: number, faults: ChangeFaults): Promise<IndexedState> {
    const machine = replaying(live)
    return this.#read(async checkpoint => {
      const saved = savedReplica(checkpoint, name)
      const state =
        saved === undefined ? machine.initial() : await restore(machine, saved.chunks, this.#context.nextTurn)
      let loaded = { state, index: saved?.index ?? 0 }
      await this.#scan(firstRecordAfter(checkpoint), upTo, (each, index, change) => {
        if (each !== name) return
        if (change !== null) this.fitFormat(machine, applyChange(machine, loaded, change, faults))
        else if (index > loaded.index) loaded = { state: machine.initial(), index }
      })
      machine.recalled?.(loaded.state)
      return loaded
    })
  }

  /** Visits the changes of a state after index `after`. Returns false if they do not bring such a copy up to date. */
  replay(name: string, after: number, upTo: number, apply: (change: EncodedChange) => void): Promise<boolean> {
    return this.#read(async () => {
      if (after < this.#journal.persisted.from) return false
      let isDropped = false
      await this.#scan(this.#journal.recordOf(after) + 1, upTo, (each, index, change) => {
        if (each !== name || index <= after || isDropped) return
        if (change === null) isDropped = true
        else apply(change)
      })
      return !isDropped
    })
  }

  /** The states in the log. */
  list(): Promise<StoredState[]> {
    return this.#read(async checkpoint => {
      const journal = this.#journal
      const { index } = journal.persisted
      // Messages are logged up to a turn before they are delivered.
      await this.#context.nextTurn()
      await journal.whenWritten(journal.last)
      const events = this.#lastEvents
      if (!this.#isScanned || this.#context.deliveredIndex < index) {
        const isFinal = !journal.isIncomplete && this.#context.viewTag !== undefined
        await this.#scan(firstRecordAfter(checkpoint), journal.persisted.index, (name, index, change) => {
          if (index > (events.get(name)?.index ?? 0)) events.set(name, { index, isDrop: change === null })
        })
        if (!isFinal) this.invalidate()
        this.#isScanned = events === this.#lastEvents
      }
      const stored = new Map(checkpoint?.states.replicas.map(({ name, index }) => [name, index]))
      for (const [name, { index, isDrop }] of events) {
        if (index <= (stored.get(name) ?? 0)) continue
        if (isDrop) stored.delete(name)
        else stored.set(name, index)
      }
      return [...stored]
    })
  }

  /** See SnapshotSource. @param snapshotsOfOpen  returns the states that this member holds */
  async collect(snapshotsOfOpen: () => ReplicaSnapshot[]): Promise<CollectedStates> {
    const { port, persisted } = this.#journal
    const stored = await this.list()
    // A state that has just come from another member can be ahead of this log.
    const snapshots = snapshotsOfOpen().filter(({ index }) => index <= persisted.index)
    const open = new Set(snapshots.map(({ name }) => name))
    const pinning: string[] = []
    for (const [name, index] of stored) {
      if (open.has(name)) continue
      const saved = savedReplica(await lastState(port, persisted), name)
      const snapshot = saved?.index === index ? saved : ((await this.#compact(name, index)) ?? saved)
      if (snapshot !== undefined) snapshots.push(snapshot)
      if (snapshot?.index !== index) pinning.push(name)
    }
    return { snapshots, pinning }
  }

  /** Includes the records that a checkpoint covers, because a joiner that is not far behind gets those. */
  async #search(): Promise<void> {
    const journal = this.#journal
    const { last } = journal
    const before = this.#searched
    const release = journal.retain()
    this.#isSearching = true
    try {
      await journal.whenWritten(last)
      await this.#scan(before.record + 1, journal.persisted.index, (name, _, change) => {
        const machine = builtInMachine(name)
        if (change !== null && machine?.extension) this.fitFormat(machine, decoded(change))
      })
      if (before === this.#searched) this.#searched = { record: last, atMs: this.#context.clock.now() }
    } catch (error) {
      const problem = `cannot tell whether a member of an older release may join: ${messageOf(error)}`
      if (!this.#context.lifecycle.isClosed) this.#context.reporter.warn('ERR_TUTTI_LOG', problem)
    } finally {
      this.#isSearching = false
      release()
    }
  }

  /** The snapshot of a state that is not open here; undefined if only the application can compute it. */
  async #compact(name: string, upTo: number): Promise<ReplicaSnapshot | undefined> {
    const machine = builtInMachine(name, this.#context.clock)
    if (machine === undefined) return undefined
    const faults: ChangeFaults = {
      // The members that had the state open have reported it.
      undecodable: () => {},
      threw: error => {
        throw error
      },
    }
    await this.#journal.whenWritten(this.#journal.last)
    return this.load(name, machine, upTo, faults).then(
      ({ state, index }) => ({ name, index, chunks: snapshotOf(machine, state) }),
      // An application has given its own state the name of a map. The caller reports that it pins the log.
      () => undefined,
    )
  }

  async #read<T>(read: (checkpoint: LoadedState | undefined) => Promise<T>): Promise<T> {
    const release = this.#journal.retain()
    try {
      return await read(await lastState(this.#journal.port, this.#journal.persisted))
    } finally {
      release()
    }
  }

  /** @param from  number of the first record  @param upTo  index of the last message */
  async #scan(from: number, upTo: number, visit: Visit): Promise<void> {
    const { port, persisted, last } = this.#journal
    const budget = new TurnBudget()
    for await (const { data, from: sender, members, index, token } of channelMessages(port, persisted, TAG, {
      from,
      upTo: last,
    })) {
      if (index > upTo) return
      const message = TO_ALL.read(data)
      if (message?.[0] === 'drop') visit(message[1], index, null)
      else if (message?.[0] === 'change')
        visit(message[1], index, { bytes: message[2], origin: { from: sender, index, token, version: index }, members })
      if (budget.spend(data)) await this.#context.nextTurn()
    }
  }
}

/** Undefined for a change that every release skips. The members that had the state open have reported it. */
function decoded({ bytes }: EncodedChange): unknown {
  try {
    return unpackState(bytes)
  } catch {
    return undefined
  }
}

/** A checkpoint with a lag lacks changes of the records that it covers. */
const firstRecordAfter = (checkpoint: LoadedState | undefined): number =>
  checkpoint?.states.lag === 0 ? checkpoint.number + 1 : 1
