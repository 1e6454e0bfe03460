// Every member keeps every replicated state as bytes: a base snapshot and the changes since. The table depends on the
// total order alone, not on the application's code or on which states a member has opened. So it is equal at all
// members, can be part of a checkpoint, and a state is opened without asking anyone.
//
// When the changes outweigh the base, the table asks for a snapshot at that version. Members that have the state open
// attest its digest, and one of them publishes the bytes. With k + 1 equal attestations they become the new base.
//
// From level 1 on (epochs/upgrade.ts), a sender whose quota fills causes snapshots of small states too, and a target
// for which no snapshot comes moves on to a later version. Of a large snapshot, the table then has only the digest. Its
// attestation says that the member holds the bytes. With k + 1 of them the other members fetch the bytes and attest
// too, and with 2k + 1 the snapshot becomes the base (snapshot-keeper.ts).
//
// From level 3 on, a state's first change asks for a snapshot, so that `initial` need never run again. The start of
// that level asks for one of every state, because earlier snapshots have lost the shared references.
//
// Rules such as B30 are defined in docs/internals/byzantine.md.

import type { Member } from '../../base/types.js'
import { FETCHING_LEVEL, GRAPH_LEVEL } from '../../protocol/byzantine/epochs/upgrade.js'
import { digestOf, type Roster } from '../../protocol/byzantine/roster.js'
import type { SnapshotId } from '../../protocol/byzantine/storage/snapshot-store.js'
import type { ContentId } from '../../protocol/byzantine/transport/download.js'
import { NAME_BYTES_MAX } from '../../wire/limits.js'
import { bytes, MessageFormat, number } from '../formats.js'

/** Memory of a change, and of a state, besides their bytes. */
const CHANGE_BYTES = 256
const STATE_BYTES = 2_048
const COMPACT_BYTES_MIN = 65_536
/** From level 1 on, a larger snapshot is fetched. */
const PUBLISHED_BYTES_MAX = 49_152
/** From level 1 on, a snapshot is due when the changes would add this share of the base to a checkpoint. */
const CHANGES_SHARE = 0.15
/** What a change takes in a checkpoint besides its bytes. */
const STORED_CHANGE_BYTES = 10
/** How many bytes of one sender's changes can await a snapshot, plus four times the size of all bases. */
const QUOTA_BYTES = 33_554_432
/** Above half of its quota, a sender causes a search for states to compact whenever it has sent this much more. */
const SWEEP_BYTES = 4_194_304
/** An uncertified target moves on when the changes have doubled, and have grown by this much. */
const RETARGET_BYTES = 4_194_304

export type StateMessage =
  | readonly ['change', name: string, id: number, change: Uint8Array]
  | readonly ['attest', name: string, version: number, digest: string, length: number]
  | readonly ['hold', name: string, version: number, digest: string, length: number]
  | readonly ['part', name: string, version: number, offset: number, part: Uint8Array]
  | readonly ['upgrade', certificate: Uint8Array]
  | readonly ['graphs', certificate: Uint8Array]

const short = (value: unknown): boolean =>
  typeof value === 'string' && value.length <= NAME_BYTES_MAX && !/\p{Surrogate}/u.test(value)

export const STATE_MESSAGE = new MessageFormat<StateMessage>({
  change: [short, number, bytes],
  attest: [short, number, short, Number.isSafeInteger],
  hold: [short, number, short, Number.isSafeInteger],
  part: [short, number, number, bytes],
  upgrade: [bytes],
  graphs: [bytes],
})

export type StoredChange = readonly [sender: number, index: number, bytes: Uint8Array]

export interface Attestation {
  readonly member: number
  readonly digest: string
  readonly length: number
  /** The snapshot, of which the member has published the first `received` bytes. */
  snapshot: Uint8Array | null
  received: number
}

export interface ChangeHistory {
  /** Null for the initial state. */
  base: Uint8Array | ContentId | null
  baseVersion: number
  readonly changes: StoredChange[]
}

export interface TableState extends ChangeHistory {
  changeBytes: number
  /** The version of the next base, or 0 if none is due. */
  target: number
  /** `changeBytes` when the target was set. Absent at level 0. */
  targetBytes?: number
  attestations: Attestation[]
  /** The first version whose snapshot keeps shared references. Absent below level 3. */
  graphVersion?: number
}

/** `sweepAfter` is absent at level 0, and `level` below level 3. */
export type TableContent = [
  states: Map<string, TableState>,
  used: number[],
  baseBytes: number,
  sweepAfter?: number[],
  former?: (readonly [name: string, incarnation: string])[],
  level?: number,
]

/** Undefined if the table has the base itself. */
export const baseIdOf = (name: string, { base, baseVersion: version }: ChangeHistory): SnapshotId | undefined =>
  base === null || base instanceof Uint8Array ? undefined : { name, version, ...base }

export const versionOf = ({ baseVersion, changes }: TableState): number => baseVersion + changes.length

const costOf = ([, , { length }]: StoredChange, version: number): number =>
  length + CHANGE_BYTES + (version === 1 ? STATE_BYTES : 0)

export class StateTable {
  faultsMax: number
  /** The last certified level that has begun. */
  level = 0
  #states = new Map<string, TableState>()
  /** By sender: the cost of its changes in the table. */
  #used: number[]
  #baseBytes = 0
  /** By sender: how much more it can send before the next sweep. Empty at level 0. */
  #sweepAfter: number[] = []
  /** Removed members that still have changes here. As senders, they are numbered after the ranks. */
  #former: (readonly [name: string, incarnation: string])[] = []
  /** The states that a sweep has given a target. This is not part of the table. */
  #swept: string[] = []

  constructor({ size, faultsMax }: Pick<Roster, 'size' | 'faultsMax'>) {
    this.faultsMax = faultsMax
    this.#used = new Array(size).fill(0)
  }

  get(name: string): TableState | undefined {
    return this.#states.get(name)
  }

  get names(): Iterable<string> {
    return this.#states.keys()
  }

  get isUpgraded(): boolean {
    return this.level >= FETCHING_LEVEL
  }

  upgrade(level: number): void {
    const wasUpgraded = this.isUpgraded
    if (!wasUpgraded) this.#sweepAfter = this.#used.map(() => 0)
    this.level = level
    for (const state of this.#states.values()) {
      // These attestations did not promise to hold the bytes.
      if (!wasUpgraded) state.attestations = state.attestations.filter(({ length }) => !this.isFetched(length))
      if (level < GRAPH_LEVEL) continue
      // A version has only one encoding. If this one has a snapshot of the earlier kind, the next change gets the new.
      state.graphVersion = Math.max(versionOf(state), state.baseVersion + 1, state.target + 1)
      this.#plan(state)
    }
  }

  /** Whether a snapshot of that length is fetched, or else published in the total order. */
  isFetched(length: number): boolean {
    return this.isUpgraded && length > PUBLISHED_BYTES_MAX
  }

  get content(): TableContent {
    const content: TableContent = [this.#states, this.#used, this.#baseBytes]
    if (this.isUpgraded) content.push(this.#sweepAfter)
    if (this.level >= GRAPH_LEVEL) content.push(this.#former, this.level)
    else if (this.#former.length > 0) content.push(this.#former)
    return content
  }

  restore([states, used, baseBytes, sweepAfter, former = [], level]: TableContent): void {
    this.level = level ?? (sweepAfter === undefined ? 0 : FETCHING_LEVEL)
    this.#states = states
    this.#used = used
    this.#baseBytes = baseBytes
    this.#sweepAfter = sweepAfter ?? []
    this.#former = former
    this.faultsMax = (used.length - former.length - 1) / 3
  }

  formerSender(sender: number): Member {
    const [name, incarnation] = this.#former[sender - this.#used.length + this.#former.length]
    return { name, incarnation, endpoint: { address: '', port: 0 }, voter: true }
  }

  /** A new epoch begins, with level 1 at least. Its k may be higher, so earlier attestations are void (B30). */
  succeed(before: readonly Member[], after: readonly Member[]): void {
    const senders = [...before.map(({ name, incarnation }) => [name, incarnation] as const), ...this.#former]
    const stays = (id: string): boolean => after.some(({ incarnation }) => incarnation === id)
    this.#former = senders.filter(([, id], sender) => !stays(id) && this.#used[sender] > 0)
    const ids = [...after.map(({ incarnation }) => incarnation), ...this.#former.map(([, id]) => id)]
    const numbers = senders.map(([, id]) => ids.indexOf(id))
    this.#used = ids.map((_, sender) => this.#used[numbers.indexOf(sender)] ?? 0)
    this.level = Math.max(this.level, FETCHING_LEVEL)
    this.#sweepAfter = ids.map(() => 0)
    this.faultsMax = (after.length - 1) / 3
    for (const state of this.#states.values()) {
      state.attestations = []
      for (const [i, [sender, ...rest]] of state.changes.entries()) state.changes[i] = [numbers[sender], ...rest]
    }
  }

  /** Returns the names of the states that sweeps have given a target since the last call. */
  takeSwept(): string[] {
    return this.#swept.splice(0)
  }

  /** Returns false if the sender has used up its quota. The change is then void. */
  change(name: string, sender: number, index: number, encoded: Uint8Array): boolean {
    const quota = QUOTA_BYTES + 4 * this.#baseBytes
    const isAccepted = this.#used[sender] < quota
    if (isAccepted) this.#add(name, sender, index, encoded)
    if (this.isUpgraded && this.#used[sender] >= quota / 2) {
      // A void change counts more, so that a sender of small changes also recovers soon.
      this.#sweepAfter[sender] -= encoded.length + (isAccepted ? CHANGE_BYTES : COMPACT_BYTES_MIN)
      if (this.#sweepAfter[sender] <= 0) {
        this.#sweepAfter[sender] = SWEEP_BYTES
        this.#sweep()
      }
    }
    return isAccepted
  }

  #add(name: string, sender: number, index: number, encoded: Uint8Array): void {
    const state = this.get(name) ?? {
      base: null,
      baseVersion: 0,
      changes: [],
      changeBytes: 0,
      target: 0,
      attestations: [],
      ...(this.level >= GRAPH_LEVEL && { graphVersion: 1 }),
    }
    const change: StoredChange = [sender, index, new Uint8Array(encoded)]
    this.#states.set(name, state)
    state.changes.push(change)
    this.#account(state, sender, costOf(change, versionOf(state)))
    this.#plan(state)
  }

  attest(name: string, member: number, version: number, digest: string, length: number): void {
    if (!this.isFetched(length)) this.#attest(name, member, version, digest, length)
  }

  /** The member holds the bytes of a large snapshot. Returns the history that the snapshot has replaced, if it has. */
  hold(name: string, member: number, version: number, digest: string, length: number): ChangeHistory | undefined {
    const state = this.isFetched(length) ? this.#attest(name, member, version, digest, length) : undefined
    // B31: k + 1 of these members are honest, and supply the others.
    if (state === undefined || this.certifiers(state, member).length <= 2 * this.faultsMax) return undefined
    return this.#compact(state, { digest, length })
  }

  /**
   * The attestations of the large snapshot that all members should hold. If honest members disagree, most of them
   * decide.
   */
  holders(state: TableState): Attestation[] {
    const large = state.attestations.filter(({ length }) => this.isFetched(length))
    const groups = large.map(({ member }) => this.certifiers(state, member)).filter(({ length }) => length > 0)
    return groups.sort((a, b) => b.length - a.length || (a[0].digest < b[0].digest ? -1 : 1))[0] ?? []
  }

  #attest(name: string, member: number, version: number, digest: string, length: number): TableState | undefined {
    const state = this.get(name)
    if (version === 0 || state?.target !== version) return undefined
    // A member attests again after a restart, perhaps with a corrected `snapshot`.
    state.attestations = state.attestations.filter(each => each.member !== member)
    state.attestations.push({ member, digest, length, snapshot: null, received: 0 })
    return state
  }

  /** The attestations that equal the member's, if one of them must be honest; otherwise none. */
  certifiers({ attestations }: TableState, member: number): Attestation[] {
    const own = attestations.find(each => each.member === member)
    const equal = attestations.filter(({ digest, length }) => digest === own?.digest && length === own.length)
    return equal.length > this.faultsMax ? equal : []
  }

  part(name: string, member: number, version: number, offset: number, part: Uint8Array): void {
    const state = this.get(name)
    if (state?.target !== version) return
    const own = this.certifiers(state, member).find(each => each.member === member)
    if (own?.received !== offset || part.length === 0 || offset + part.length > own.length) return
    if (this.isFetched(own.length)) return
    own.snapshot ??= new Uint8Array(own.length)
    own.snapshot.set(part, offset)
    own.received += part.length
    if (own.received === own.length && digestOf(own.snapshot) === own.digest) this.#compact(state, own.snapshot)
  }

  #compact(state: TableState, base: Uint8Array | ContentId): ChangeHistory {
    const changes = state.changes.splice(0, state.target - state.baseVersion)
    const replaced = { base: state.base, baseVersion: state.baseVersion, changes }
    for (const change of changes) this.#account(state, change[0], -costOf(change, ++state.baseVersion))
    this.#baseBytes += base.length - (state.base?.length ?? 0)
    state.base = base
    state.target = 0
    state.attestations = []
    this.#plan(state)
    return replaced
  }

  #account(state: TableState, sender: number, cost: number): void {
    state.changeBytes += cost
    this.#used[sender] += cost
  }

  #plan(state: TableState): void {
    const { graphVersion, baseVersion, target } = state
    const isForced = graphVersion === versionOf(state) && graphVersion > Math.max(baseVersion, target)
    if (isForced || (target === 0 ? this.#isDue(state) : this.#isStale(state))) this.#aim(state)
  }

  #isDue({ changes, changeBytes, base }: TableState): boolean {
    const baseBytes = base?.length ?? 0
    if (changeBytes >= Math.max(COMPACT_BYTES_MIN, 2 * baseBytes)) return true
    const storedBytes = changeBytes - changes.length * (CHANGE_BYTES - STORED_CHANGE_BYTES)
    return this.isUpgraded && storedBytes >= Math.max(COMPACT_BYTES_MIN, CHANGES_SHARE * baseBytes)
  }

  /** The target's version may have no snapshot. Since the changes must double, no sender can keep a target moving. */
  #isStale(state: TableState): boolean {
    const { changeBytes, targetBytes = 0, attestations } = state
    if (!this.isUpgraded || changeBytes < targetBytes + Math.max(targetBytes, RETARGET_BYTES)) return false
    // The holders of a large snapshot may be gone. They get the time that twice its bytes take in the total order.
    const isGivenUp = (length: number): boolean => this.isFetched(length) && changeBytes >= targetBytes + 2 * length
    return attestations.every(({ member, length }) => this.certifiers(state, member).length === 0 || isGivenUp(length))
  }

  /**
   * A snapshot is never much larger than the changes that it replaces, so a faulty sender gains nothing by sweeps. The
   * changes that remain are smaller than their bases, and so than a quarter of a quota.
   */
  #sweep(): void {
    for (const [name, state] of this.#states) {
      if (state.target !== 0 || state.changeBytes <= (state.base?.length ?? 0)) continue
      this.#aim(state)
      this.#swept.push(name)
    }
  }

  #aim(state: TableState): void {
    state.target = versionOf(state)
    state.attestations = []
    if (this.isUpgraded) state.targetBytes = state.changeBytes
  }
}
