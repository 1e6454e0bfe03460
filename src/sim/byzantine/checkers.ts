// Rule B17 is defined in docs/internals/byzantine.md.

import { FOUNDING_HEIGHTS } from '../../protocol/byzantine/equivocation.js'
import type { ByzantineFrame } from '../../protocol/byzantine/messages.js'
import type { Violation } from '../checkers/index.js'
import { COMPACTED_BYTES } from './chain.js'

export interface Delivered {
  readonly index: number
  readonly from: string
  /** The incarnation of the sender. */
  readonly incarnation: string
  readonly view: number
  readonly data: string
  /** The index of the message before it; undefined after a start, or a skip to a checkpoint. */
  readonly after: number | undefined
  readonly atMs: number | undefined
}

/** One process of an honest member. */
export interface HonestLife {
  readonly process: string
  readonly name: string
  readonly isAlive: boolean
  readonly hasLog: boolean
  /** It has found the votes of an earlier process in its log, and so was a voter from its first status on. */
  readonly hasRecord: boolean | undefined
  readonly sent: readonly string[]
  /** Number of sends that have neither resolved nor rejected. */
  readonly unanswered: number
  readonly delivered: readonly Delivered[]
  /** The last index that it has delivered; undefined if it has delivered none since a start or a skip. */
  readonly position: number | undefined
  /** The incarnations of each view's members. */
  readonly views: readonly { readonly id: number; readonly members: readonly string[] }[]
  /** For each later epoch that it has entered, by the id of its view: the height after which it began. */
  readonly bases: ReadonlyMap<number, number>
  readonly states: readonly { readonly at: string; readonly state: string }[]
  /** Its proposals, votes and round changes as they left its port. */
  readonly frames: readonly ByzantineFrame[]
  readonly accused: readonly string[]
}

/** One lineage of a Byzantine group. */
export interface ByzantineHistory {
  /** The processes, in the order in which they started. */
  readonly lives: readonly HonestLife[]
  readonly faulty: ReadonlySet<string>
  /** Whether the network is healed, and a quorum of members is running. */
  readonly mustProgress: boolean
}

type Finding = readonly [life: HonestLife, what: string, atMs?: number | undefined]

/** An index has the same message everywhere, and nobody omits one except by skipping to a checkpoint. */
function* totalOrder({ lives }: ByzantineHistory): Generator<Finding> {
  const sequence = new Map(lives.flatMap(({ delivered }) => delivered.map(each => [each.index, each] as const)))
  const indexes = [...sequence.keys()].sort((a, b) => a - b)
  const predecessors = new Map(indexes.map((index, i) => [index, indexes[i - 1]]))
  for (const life of lives) {
    let last = 0
    for (const { index, from, data, after, atMs } of life.delivered) {
      const other = sequence.get(index)!
      if (other.from !== from || other.data !== data) yield [life, `delivered another message at index ${index}`, atMs]
      if (index <= last || (after !== undefined && after !== predecessors.get(index)))
        yield [life, `delivered index ${index} after ${last}`, atMs]
      last = index
    }
  }
}

/** A view has the same members everywhere, a message the same view, and its sender is a member of that view. */
function* membership({ lives }: ByzantineHistory): Generator<Finding> {
  const views = new Map(lives.flatMap(life => life.views.map(({ id, members }) => [id, members] as const)))
  const viewAt = new Map(lives.flatMap(({ delivered }) => delivered.map(({ index, view }) => [index, view] as const)))
  for (const life of lives) {
    for (const { id, members } of life.views)
      if (String(views.get(id)) !== String(members)) yield [life, `has other members in view ${id}`]
    for (const { index, view, from, incarnation, atMs } of life.delivered) {
      if (viewAt.get(index) !== view) yield [life, `delivered index ${index} in another view`, atMs]
      if (!views.get(view)?.includes(incarnation))
        yield [life, `delivered a message of ${from} outside its views`, atMs]
    }
  }
}

/** Each message of an honest sender, with how often it was sent, and delivered up to there. */
function* counted({ lives, faulty }: ByzantineHistory): Generator<[HonestLife, Delivered, sent: number, nth: number]> {
  const add = (counts: Map<string, number>, key: string): number =>
    counts.set(key, (counts.get(key) ?? 0) + 1).get(key)!
  const sent = new Map<string, number>()
  for (const life of lives) for (const data of life.sent) add(sent, `${life.name} ${data}`)
  for (const life of lives) {
    const seen = new Map<string, number>()
    for (const message of life.delivered.filter(({ from }) => !faulty.has(from))) {
      const key = `${message.from} ${message.data}`
      yield [life, message, sent.get(key) ?? 0, add(seen, key)]
    }
  }
}

function* integrity(history: ByzantineHistory): Generator<Finding> {
  for (const [life, { index, from, atMs }, sent] of counted(history))
    if (sent === 0) yield [life, `delivered a message at index ${index} that ${from} never sent`, atMs]
}

function* noDuplication(history: ByzantineHistory): Generator<Finding> {
  for (const [life, { index, from, atMs }, sent, nth] of counted(history))
    if (sent > 0 && nth > sent) yield [life, `delivered a message of ${from} again at index ${index}`, atMs]
}

/**
 * The heights at which a process may vote without knowing the votes of the one before (B17). The others cannot tell its
 * start from the member's first one until the history has a claim of that member. So these are the first heights of the
 * first epoch, and without a log also those of an epoch before which the member's key has sent no message.
 */
function forgottenHeights({ name, hasLog, hasRecord }: HonestLife, { lives }: ByzantineHistory): number[] {
  if (hasRecord) return []
  const hasSentBefore = (id: number): boolean => {
    const members = lives.flatMap(({ views }) => views).find(view => view.id === id)?.members ?? []
    return lives.some(({ delivered }) =>
      delivered.some(({ from, view, incarnation }) => from === name && view < id && members.includes(incarnation)),
    )
  }
  const later = hasLog ? [] : [...new Map(lives.flatMap(({ bases }) => [...bases]))]
  const bases = [0, ...later.flatMap(([id, base]) => (hasSentBefore(id) ? [] : base))]
  return bases.flatMap(base => Array.from({ length: FOUNDING_HEIGHTS }, (_, i) => base + 1 + i))
}

/** Across all of its restarts, a member votes for one batch in a round, and its round changes hide no commit. */
function* oneVote(history: ByzantineHistory): Generator<Finding> {
  /** By member and height: the digest of each round, and the last round with a commit. */
  const records = new Map<string, { readonly digests: Map<number, string>; committed: number }>()
  for (const life of history.lives) {
    for (const height of forgottenHeights(life, history)) records.delete(`${life.name} ${height}`)
    for (const { proposal, vote: plain, change } of life.frames) {
      const vote = proposal?.vote ?? plain
      const { height, round } = (vote ?? change)!
      const record = records.getOrInsertComputed(`${life.name} ${height}`, () => ({
        digests: new Map<number, string>(),
        committed: -1,
      }))
      const { digests, committed } = record
      if (change && committed < round && change.locked <= committed) yield [life, `hid its commit at height ${height}`]
      if (!vote) continue
      if ((digests.get(round) ?? vote.digest) !== vote.digest)
        yield [life, `voted for two batches at height ${height}, round ${round}`]
      digests.set(round, vote.digest)
      if (vote.isCommit) record.committed = round
    }
  }
}

/** `faulty` never names an honest member. */
function* justAccusation({ lives, faulty }: ByzantineHistory): Generator<Finding> {
  for (const life of lives)
    for (const name of life.accused) if (!faulty.has(name)) yield [life, `accused ${name}, which is honest`]
}

/** States noted at the same position are equal. */
function* equalStates({ lives }: ByzantineHistory): Generator<Finding> {
  const states = new Map(lives.flatMap(life => life.states.map(({ at, state }) => [at, state] as const)))
  for (const life of lives)
    for (const { at, state } of life.states) if (states.get(at) !== state) yield [life, `has another state at ${at}`]
}

/** With a quorum on a healed network, every send ends and every member catches up. */
function* termination({ lives, mustProgress }: ByzantineHistory): Generator<Finding> {
  const last = Math.max(0, ...lives.map(({ position }) => position ?? 0))
  for (const life of lives.filter(({ isAlive }) => isAlive && mustProgress)) {
    if (life.unanswered > 0) yield [life, `has ${life.unanswered} sends that never ended`]
    if ((life.position ?? last) < last) yield [life, `stopped at index ${life.position} of ${last}`]
  }
}

const CHECKERS = {
  'total-order': totalOrder,
  membership,
  integrity,
  'no-duplication': noDuplication,
  'one-vote': oneVote,
  'just-accusation': justAccusation,
  state: equalStates,
  termination,
}

/** With the default round timeout: enough to replace k primaries, and for the next one to be slow on purpose. */
const sendMsMax = (faultsMax: number): number => 500 * 2 ** faultsMax + 500

/** @param sends  the sends of honest members, on a healed network on which the faulty ones keep misbehaving */
export const checkProgress = (
  sends: readonly { readonly process: string; readonly ms: number }[],
  faultsMax: number,
): Violation[] =>
  sends
    .filter(({ ms }) => ms > sendMsMax(faultsMax))
    .map(({ process, ms }) => ({ checker: 'progress', process, what: `took ${Math.round(ms)} ms for a send` }))

/** A replicated state that a member has opened at the end of a run. */
export interface Reopened {
  readonly process: string
  readonly state: string
  /** The size of the changes that were applied on top of its snapshot. */
  readonly changeBytes: number
}

/** @param state  the state of the members that applied every change */
export const checkSnapshots = (copies: readonly Reopened[], state: string): Violation[] =>
  copies.flatMap(({ process, ...copy }) => {
    if (copy.state !== state) return { checker: 'snapshot', process, what: `has opened ${copy.state}, not ${state}` }
    if (copy.changeBytes < COMPACTED_BYTES) return []
    return { checker: 'snapshot', process, what: `still has ${copy.changeBytes} bytes of changes without a snapshot` }
  })

export const BYZANTINE_GUARANTEES: readonly string[] = [...Object.keys(CHECKERS), 'progress', 'snapshot']

export const checkByzantine = (history: ByzantineHistory): Violation[] =>
  Object.entries(CHECKERS).flatMap(([checker, check]) =>
    Array.from(check(history), ([{ process }, what, atMs]) => ({ checker, process, atMs, what })),
  )
