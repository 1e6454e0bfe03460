import { attempt, messageOf } from '../../errors.js'
import type { ChannelMessage } from '../../log/channel-messages.js'
import { channelMessages } from '../../log/channel-messages.js'
import {
  firstState,
  type LoadedState,
  lastState,
  type ReplicaSnapshot,
  replicaHeads,
  savedReplica,
} from '../../log/checkpoint-state.js'
import { MACHINES_LOG_VERSION, SEATS_LOG_VERSION } from '../../log/segment.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Journal } from '../../runtime/journal.js'
import type { Member } from '../../types.js'
import { publishedMembers } from '../../view/published.js'
import { channelTag } from '../../wire/channel-tags.js'
import { MACHINES } from '../../wire/features.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { CollectedStates } from '../checkpoint/checkpointer.js'
import { unpackState } from '../msgpack/index.js'
import { builtInMachine } from './built-in.js'
import { applyChange, type ChangeFaults, type EncodedChange, type IndexedState, replaying, stepsOf } from './machine.js'
import { REPLICAS_CHANNEL, type StoredState, TO_ALL } from './messages.js'
import type { Machine } from './options.js'
import { FOLLOWS } from './options.js'
import { isRequest } from './request.js'
import { isExtended, restore, snapshotOf } from './snapshot.js'

const TAG = channelTag(REPLICAS_CHANNEL)
/** How long the result of `#search` stays valid. A joiner repeats its request several times in this period. */
const SEARCH_VALID_MS = 2_000

/** What a message does to a state. */
type StateEvent = { readonly name: string; readonly index: number } & (
  | { readonly kind: 'change'; readonly change: EncodedChange }
  | { readonly kind: 'drop' }
  | { readonly kind: 'initial'; readonly parts: readonly Uint8Array[] }
)

/** The last event of a state. An initial state is no change, so it has the index of the drop before it, or 0. */
type LastEvent = Pick<StateEvent, 'kind' | 'index'>

export interface LoggedState extends IndexedState {
  /** The log has no trace of it, so it is the result of `initial`. */
  readonly isNew?: true
}

/** The replicated states in this member's log: the snapshots of the last checkpoint, and the changes since then. */
export class ReplicaLog {
  /** The features that a replay of the log is known to need. */
  features = 0
  readonly #journal: Journal
  readonly #context: MemberContext
  /** By name. Complete only if `#isScanned`; deliveries keep it up to date. */
  #lastEvents = new Map<string, LastEvent>()
  #isScanned = false
  /** The last `#search`: the last record that it covers, and when it ended. */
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

  onDelivered(name: string, index: number, kind: LastEvent['kind']): void {
    noteEvent(this.#lastEvents, name, { kind, index })
    if (kind === 'initial') this.raiseFormat(MACHINES)
  }

  /** Raises the log's format if earlier releases would skip this change in a replay. */
  fitFormat(machine: Machine, change: unknown): void {
    if (typeof change === 'object' && change !== null) this.require(machine.extension?.neededByChange(change) ?? 0)
  }

  /** A replay needs these features. The log's format rises with the next record. */
  require(features: number): void {
    if (features === 0) return
    this.features |= features
    this.raiseFormat(features)
  }

  /** Keeps earlier releases from opening this log, but not from joining the group. */
  raiseFormat(features: number): void {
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
  load(name: string, live: Machine, upTo: number, faults: ChangeFaults): Promise<LoggedState> {
    const machine = replaying(live)
    const { port, persisted } = this.#journal
    const { budget } = this.#context
    return this.#read(async last => {
      const checkpoint = mayHaveSkipped(last, name) ? await firstState(port, persisted, last!) : last
      const saved = savedReplica(checkpoint, name)
      let loaded: IndexedState | undefined = saved && {
        index: saved.index,
        ...(await restore(machine, saved.chunks, budget)),
      }
      let dropIndex = 0
      const begin = async (parts: readonly Uint8Array[]): Promise<void> => {
        loaded ??= { index: dropIndex, ...(await restore(machine, parts, budget)) }
      }
      await this.#scan(firstRecordAfter(checkpoint), upTo, (event): Promise<void> | void => {
        if (event.name !== name) return
        if (event.kind === 'initial') return begin(event.parts)
        if (event.kind === 'change') {
          loaded ??= { state: machine.initial(), index: dropIndex }
          this.fitFormat(machine, applyChange(machine, loaded, event.change, faults))
        } else if (event.index > (loaded?.index ?? 0)) [loaded, dropIndex] = [undefined, event.index]
      })
      await machine[FOLLOWS]?.take(this.#messagesOf(machine[FOLLOWS].tag, upTo))
      return loaded ?? { state: machine.initial(), index: dropIndex, isNew: true }
    })
  }

  /** The messages of a channel that the log still has, up to that index. */
  async *#messagesOf(tag: number, upTo: number): AsyncGenerator<ChannelMessage> {
    const { port, persisted, last } = this.#journal
    const from = this.#journal.recordOf(persisted.trimmedIndex) + 1
    for await (const message of channelMessages(port, persisted, tag, { from, upTo: last })) {
      if (message.index > upTo) return
      yield message
    }
  }

  /** Visits the changes of a state after index `after`. Returns false if they do not bring such a copy up to date. */
  replay(name: string, after: number, upTo: number, apply: (change: EncodedChange) => void): Promise<boolean> {
    return this.#read(async () => {
      if (after < this.#journal.persisted.trimmedIndex) return false
      let isRestarted = false
      await this.#scan(this.#journal.recordOf(after) + 1, upTo, event => {
        if (event.name !== name || event.index <= after || isRestarted) return
        if (event.kind === 'change') apply(event.change)
        else isRestarted = true
      })
      return !isRestarted
    })
  }

  /** The states in the log, as of this member's last delivery. Later changes may not be durable. */
  list(): Promise<StoredState[]> {
    return this.#read(async checkpoint => {
      const journal = this.#journal
      const index = Math.min(journal.persisted.index, this.#context.deliveredIndex)
      const events = this.#lastEvents
      if (!this.#isScanned) {
        const isFinal = !journal.isIncomplete && this.#context.viewTag !== undefined
        await journal.whenWritten(journal.last)
        await this.#scan(firstRecordAfter(checkpoint), index, ({ name, kind, index }) =>
          noteEvent(events, name, { kind, index }),
        )
        if (!isFinal) this.invalidate()
        this.#isScanned = events === this.#lastEvents
      }
      const stored = new Map(checkpoint?.states.replicas.map(({ name, index }) => [name, index]))
      for (const [name, { index, kind }] of events) {
        if (index <= (stored.get(name) ?? -1)) continue
        if (kind === 'drop') stored.delete(name)
        else stored.set(name, index)
      }
      return [...stored]
    })
  }

  /**
   * See SnapshotSource.
   * @param snapshotsOfOpen  returns the states that this member holds
   * @param borrow  fetches a state that another member holds
   */
  async collect(
    snapshotsOfOpen: () => ReplicaSnapshot[],
    borrow: (name: string) => Promise<ReplicaSnapshot | undefined>,
  ): Promise<CollectedStates> {
    const { port, persisted } = this.#journal
    const stored = await this.list()
    // A state that has just come from another member can be ahead of this log.
    const snapshots = snapshotsOfOpen().filter(({ index }) => index <= persisted.index)
    const open = new Set(snapshots.map(({ name }) => name))
    const pinning: string[] = []
    for (const [name, index] of stored) {
      if (open.has(name)) continue
      const checkpoint = await lastState(port, persisted)
      const saved = savedReplica(checkpoint, name)
      const isSaved = saved?.index === index && !mayHaveSkipped(checkpoint, name)
      const snapshot = (isSaved ? saved : ((await this.#compact(name, index)) ?? (await borrow(name)))) ?? saved
      if (snapshot !== undefined) snapshots.push(snapshot)
      if (snapshot === undefined || snapshot.index < index) pinning.push(name)
    }
    return { snapshots: snapshots.map(each => ({ ...each, chunks: this.#fitting(each.chunks) })), pinning }
  }

  /** Yields the parts of a snapshot for a checkpoint, and raises the log's format if it is extended. */
  async *#fitting(parts: ReplicaSnapshot['chunks']): AsyncGenerator<Uint8Array> {
    for await (const part of parts) {
      if (ArrayBuffer.isView(part) && isExtended(part)) this.require(MACHINES)
      yield part
    }
  }

  /**
   * Scans the log for changes that older releases cannot apply. That includes the records that a checkpoint covers,
   * because a joiner that is not far behind gets those.
   */
  async #search(): Promise<void> {
    const journal = this.#journal
    const { last } = journal
    const before = this.#searched
    const release = journal.retain()
    this.#isSearching = true
    try {
      await journal.whenWritten(last)
      for await (const head of replicaHeads(await lastState(journal.port, journal.persisted)))
        if (isExtended(head)) this.require(MACHINES)
      await this.#scan(before.record + 1, journal.persisted.index, event => {
        const machine = builtInMachine(event.name)
        if (event.kind === 'change' && machine?.extension) this.fitFormat(machine, decoded(event.change))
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
    if (this.#lastEvents.get(name)?.kind === 'initial') return this.#initialSnapshot(name, upTo)
    const machine = builtInMachine(name, this.#context.clock)
    if (machine === undefined) return undefined
    const faults: ChangeFaults = {
      // The members that had the state open have reported it.
      onUndecodable: () => {},
      onThrow: error => {
        throw error
      },
    }
    await this.#journal.whenWritten(this.#journal.last)
    return this.load(name, machine, upTo, faults).then(
      ({ state, index }) => ({ name, index, chunks: snapshotOf(machine, { state }).chunks }),
      // An application has given its own state the name of a map. The caller reports that it pins the log.
      () => undefined,
    )
  }

  /** @param index  of the last drop of the state, or 0 */
  #initialSnapshot(name: string, index: number): Promise<ReplicaSnapshot | undefined> {
    return this.#read(async checkpoint => {
      let snapshot: ReplicaSnapshot | undefined
      await this.#journal.whenWritten(this.#journal.last)
      await this.#scan(firstRecordAfter(checkpoint), this.#journal.persisted.index, event => {
        if (event.kind === 'initial' && event.name === name && event.index > index)
          snapshot ??= { name, index, chunks: event.parts }
      })
      return snapshot
    })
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
  async #scan(from: number, upTo: number, visit: (event: StateEvent) => Promise<void> | void): Promise<void> {
    const { port, persisted, last } = this.#journal
    const { budget } = this.#context
    let logged: readonly Member[] | undefined
    /** The members as `apply` saw them live. Logged members have more fields, which must not get into the state. */
    let published: readonly Member[] = []
    for await (const each of channelMessages(port, persisted, TAG, { from, upTo: last })) {
      const { data, members, index, token } = each
      if (index > upTo) return
      if (members !== logged) [logged, published] = [members, publishedMembers(members)]
      const message = TO_ALL.read(data)
      if (message?.[0] === 'drop') visit({ kind: 'drop', name: message[1], index })
      else if (message?.[0] === 'initial') {
        this.raiseFormat(MACHINES)
        await visit({ kind: 'initial', name: message[1], index, parts: message[2].map(part => Buffer.from(part)) })
      } else if (message?.[0] === 'change') {
        const [, name, bytes] = message
        const origin = { from: published[members.indexOf(each.from)], index, token, version: index }
        if (isRequest(bytes)) this.require(MACHINES)
        visit({ kind: 'change', name, index, change: { bytes, origin, members } })
      }
      if (budget.spend(stepsOf(data))) await budget.renewed()
    }
  }
}

/** A scan and the deliveries both feed `events`, so an event may come twice, or after a later one. */
function noteEvent(events: Map<string, LastEvent>, name: string, event: LastEvent): void {
  const last = events.get(name)
  if (last !== undefined && event.index <= last.index) return
  if (event.kind !== 'initial') events.set(name, event)
  else if (last?.kind !== 'change') events.set(name, { kind: 'initial', index: last?.index ?? 0 })
}

/** Whether an earlier release, which may not know all changes of that state, has written the checkpoint. */
const mayHaveSkipped = (checkpoint: LoadedState | undefined, name: string): boolean =>
  checkpoint !== undefined && !checkpoint.states.features && builtInMachine(name)?.extension !== undefined

/** Undefined for a change that every release skips. The members that had the state open have reported it. */
const decoded = ({ bytes }: EncodedChange): unknown => attempt(() => unpackState(bytes))

/** A checkpoint with a lag lacks changes of the records that it covers. */
const firstRecordAfter = (checkpoint: LoadedState | undefined): number =>
  checkpoint?.states.lag === 0 ? checkpoint.number + 1 : 1
