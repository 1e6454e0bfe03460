import { fromHex, toHex } from './bytes.js'
import { tutti } from './generated/control.js'
import { VERSION } from './header.js'
import { FAILURE_TIMEOUT_MS_MIN, isPacketSize, MEMBERS_MAX, MESSAGE_BYTES_MAX, NAME_BYTES_MAX } from './limits.js'
import type { Member, View } from './members.js'
import { decodeMeta, encodeMeta } from './meta.js'
import { decodeRole, decodeServers, decodeVotersMax, encodeRole, type Role } from './profile.js'
import { decodeSeatId, decodeSeating, encodeSeatId, encodeSeating, isSeatMajority, type Seating } from './seats.js'
import { serial } from './seqno.js'

/** A member, with the data that others need to send to it. */
export interface Peer extends Member {
  readonly receiveBufferBytes: number
  /** The largest packet that the member can send. */
  readonly packetBytes: number
  /** Whether the member has the state of the group's application. 'none': its application has no state. */
  readonly state: 'none' | 'held' | 'awaited'
  /** Incarnation of the member that sends the state to this one, or null. */
  readonly provider: string | null
  /** The member keeps a message log. */
  readonly hasLog: boolean
  /** Known in views with the feature SHARED_STATE. */
  readonly role?: Role | undefined
  /** The random id of the member's log. Known in logged views with `servers`. */
  readonly seat?: string | undefined
  /** Present if the member states that option. Known in views with the feature MAJORITY. */
  readonly confirm?: 'majority' | undefined
}

/** The rules that the founder sets for all views of its group. */
export interface GroupRules {
  /** Shortest silence after which a member is suspected, in milliseconds. */
  readonly failureTimeoutMs: number
  /** How long a member may keep the window of a sender closed because its application does not read; 0: forever. */
  readonly slowMs: number
  /** A side of a network partition without a quorum continues in a new lineage. */
  readonly continues: boolean
  /** The members keep message logs, and only those with a log vote. All messages are safe and in total order. */
  readonly logged: boolean
}

/**
 * A view with everything that its members must read in the same way. It is part of the decision that makes the view.
 */
export interface AgreedView extends View, GroupRules, Seating {
  /**
   * 32 random bits that the proposer draws. Packets carry the tag, because the id alone could mean two views of two
   * lineages.
   */
  readonly tag: number
  readonly members: readonly Peer[]
  /** The first lineage of this history: a member that re-forms the group (`reform`) keeps it. */
  readonly origin: string
  /** How often, in the history of this lineage, a side of a partition continued without a quorum. */
  readonly forks: number
  readonly checkBodies: boolean
  readonly messageBytesMax: number
  /** The fencing token of a message in total order is this number plus the message's index. */
  readonly tokenBase: number
  /** The ballot of the latest restart in the history of this lineage (group-restart.ts), or 0 if there was none. */
  readonly era: number
  /** If a restart founded this view: the views whose quorums had to agree. */
  readonly replaced: readonly AgreedView[]
  /** Size of a full packet: the largest that every member can send. */
  readonly packetBytes: number
  /** The features that all members have (features.ts). */
  readonly features: number
  /** A view with fewer voters grants no lease and confirms no write. */
  readonly quorumMin: number
  /** Members from this rank on are followers (topology.ts). Undefined: there is no limit. */
  readonly votersMax?: number | undefined
  /** The number of voters that the deployment has. Known in views with the feature SEATS, if a member states it. */
  readonly servers?: number | undefined
  /** The lineage is provisional until it has this many members; 0: it is established. */
  readonly expect: number
  /** In a minority of `servers`: the id of the last view that was none. Known in views with the feature MINORITIES. */
  readonly minoritySince?: number | undefined
  /** See `weightOf`; this view does not count yet. Known in views with the feature WEIGHT. */
  readonly weight?: number | undefined
  /** The number of re-forms that count; see `reformsOf`. */
  readonly reforms?: number | undefined
  /** Index of the last message before the latest re-form, until that one counts. */
  readonly reformedAt?: number | undefined
  /** A message was sent to the group in an earlier view. Known in views with the feature SHARED_STATE. */
  readonly hasMessages?: true | undefined
  /** A member has parked more than its limit, so the window of a new stream is closed until its receivers report. */
  readonly isBacklogged?: true | undefined
  /** See `isServed`. Known in views with the feature SERVED. */
  readonly served?: true | undefined
}

/** The number of members that count for `expect`. */
export const headcount = ({ members }: Pick<AgreedView, 'members'>): number =>
  members.filter(({ role }) => role !== 'non-voter').length

/** Whether the view has fewer voters than `quorumMin`. */
export const lacksVoters = ({ members, quorumMin }: AgreedView): boolean =>
  quorumMin > 1 && members.filter(({ voter }) => voter).length < quorumMin

/** Whether too few seats are in the view for any quorum. Only a restart continues the group then. */
export const lacksSeats = (view: AgreedView): boolean => view.seats !== undefined && !isSeatMajority(view, view.members)

/** The decision of the voters of a closing view. */
export interface ViewDecision {
  /** The next view; null: the lineage ends, and its members join `into`. */
  readonly next: AgreedView | null
  /** By rank in the closing view: number of the last packet of that sender that counts. */
  readonly cut: readonly number[]
  /** The lineage that replaces this one, or null. */
  readonly into: string | null
  /** Lineages that members of `next` gave up for this one. */
  readonly merged: readonly string[]
  /** Ranks in the closing view of the members that leave as requested. Before 0.5, also those with refused ports. */
  readonly gone: readonly number[]
  /**
   * Those of `gone` that leave as requested, and take part in the decision. Known if `next` has the feature PRESENCE.
   */
  readonly graceful?: readonly number[] | undefined
  /** How much of the probation had passed at the proposer. Known if both views have seats and the feature TENURE. */
  readonly tenureMs?: number | undefined
}

const utf8 = new TextEncoder()
/** By number on the wire. */
const STATES = ['none', 'held', 'awaited'] as const

export function identityOf(peer: Peer): tutti.Identity.$Properties {
  return {
    name: peer.name,
    incarnation: fromHex(peer.incarnation),
    address: peer.endpoint.address,
    port: peer.endpoint.port,
    receiveBufferBytes: peer.receiveBufferBytes,
    voter: peer.voter,
    packetBytes: peer.packetBytes,
    state: STATES.indexOf(peer.state),
    provider: peer.provider === null ? undefined : fromHex(peer.provider),
    hasLog: peer.hasLog,
    role: encodeRole(peer.role),
    seat: encodeSeatId(peer.seat),
    majority: peer.confirm && true,
    meta: encodeMeta(peer.meta),
  }
}

/** Returns undefined if the identity is malformed. */
export function peerOf(identity: tutti.Identity.$Properties | null | undefined): Peer | undefined {
  const { name, incarnation, address, port, receiveBufferBytes, voter, packetBytes, state, provider } = identity ?? {}
  if (!name || isTooLong(name) || incarnation?.length !== 8) return undefined
  if (!address || !port || port > 0xffff || !isPacketSize(packetBytes)) return undefined
  const meta = decodeMeta(identity?.meta)
  if (identity?.meta && meta === undefined) return undefined
  return {
    name,
    incarnation: toHex(incarnation),
    endpoint: { address, port },
    receiveBufferBytes: receiveBufferBytes ?? 0,
    voter: voter ?? false,
    packetBytes,
    state: STATES[state ?? 0] ?? 'none',
    provider: provider?.length === 8 ? toHex(provider) : null,
    hasLog: identity?.hasLog ?? false,
    role: decodeRole(identity?.role),
    seat: decodeSeatId(identity?.seat),
    confirm: identity?.majority ? 'majority' : undefined,
    ...(meta && { meta }),
  }
}

/** A UTF-16 unit takes at most three bytes, so most names need not be encoded. */
const isTooLong = (name: string): boolean =>
  3 * name.length > NAME_BYTES_MAX && utf8.encode(name).length > NAME_BYTES_MAX

export function encodeView(view: AgreedView): tutti.View.$Properties {
  return {
    lineage: fromHex(view.lineage),
    id: view.id,
    tag: view.tag,
    members: view.members.map(identityOf),
    version: VERSION,
    checkBodies: view.checkBodies,
    messageBytesMax: view.messageBytesMax,
    packetBytes: view.packetBytes,
    failureTimeoutMs: view.failureTimeoutMs,
    slowMs: view.slowMs,
    continues: view.continues,
    forks: view.forks,
    origin: originOf(view),
    tokenBase: view.tokenBase,
    logged: view.logged,
    era: view.era,
    replaced: view.replaced.map(encodeView),
    features: view.features || undefined,
    quorumMin: view.quorumMin > 1 ? view.quorumMin : undefined,
    votersMax: view.votersMax,
    servers: view.servers,
    ...encodeSeating(view),
    majority: view.confirm && true,
    expect: view.expect || undefined,
    minoritySince: view.minoritySince,
    weight: view.weight,
    reforms: view.reforms,
    reformedAt: view.reformedAt,
    hasMessages: view.hasMessages,
    backlogged: view.isBacklogged,
    served: view.served,
  }
}

/** The field `origin` of frames: absent if this lineage is the first. */
export const originOf = ({ lineage, origin }: AgreedView): Uint8Array | undefined =>
  origin === lineage ? undefined : fromHex(origin)

/** Returns undefined if the view is malformed, or of a version that this release does not support. */
export function decodeView(view: tutti.View.$Properties | null | undefined, depth = 0): AgreedView | undefined {
  const { lineage, id, tag, version, packetBytes, messageBytesMax, failureTimeoutMs } = view ?? {}
  const forks = view?.forks ?? 0
  if (lineage?.length !== 8 || !id || !tag || version !== VERSION) return undefined
  if (!messageBytesMax || messageBytesMax > MESSAGE_BYTES_MAX) return undefined
  if (!isPacketSize(packetBytes) || !failureTimeoutMs || failureTimeoutMs < FAILURE_TIMEOUT_MS_MIN) return undefined
  const tokenBase = view?.tokenBase ?? 0
  const era = view?.era ?? 0
  const reformedAt = view?.reformedAt ?? undefined
  if (![tokenBase, era, reformedAt ?? 0].every(number => Number.isSafeInteger(number) && number >= 0)) return undefined
  const replaced = depth > 0 ? [] : (view?.replaced ?? []).map(each => decodeView(each, 1))
  if (replaced.includes(undefined)) return undefined
  const members = (view?.members ?? []).map(peerOf)
  if (members.length === 0 || members.length > MEMBERS_MAX || members.includes(undefined)) return undefined
  const seating = decodeSeating(view)
  if (seating === undefined) return undefined
  return {
    lineage: toHex(lineage),
    origin: toHex(view?.origin?.length === 8 ? view.origin : lineage),
    id,
    tag,
    members: members as Peer[],
    primary: forks === 0,
    forks,
    failureTimeoutMs,
    slowMs: view?.slowMs ?? 0,
    continues: view?.continues ?? false,
    logged: view?.logged ?? false,
    era,
    replaced: replaced as AgreedView[],
    checkBodies: view?.checkBodies ?? false,
    messageBytesMax,
    tokenBase,
    packetBytes,
    features: view?.features ?? 0,
    quorumMin: view?.quorumMin || 1,
    votersMax: decodeVotersMax(view?.votersMax),
    servers: decodeServers(view?.servers),
    ...seating,
    confirm: view?.majority && seating.seats ? 'majority' : undefined,
    expect: view?.expect ?? 0,
    minoritySince: view?.minoritySince || undefined,
    weight: view?.weight || undefined,
    reforms: view?.reforms || undefined,
    reformedAt,
    hasMessages: view?.hasMessages || undefined,
    isBacklogged: view?.backlogged || undefined,
    served: view?.served || undefined,
  }
}

/** Orders views of one lineage: a restart begins a new era, and its views are newer than all before. */
export const compareViews = (a: AgreedView, b: AgreedView): number => a.era - b.era || a.id - b.id

interface ViewVote {
  readonly ballot: number
  readonly value: AgreedView
}

/** Orders votes by the view that they are for, and then by ballot. */
export const compareVotes = (a: ViewVote, b: ViewVote): number => compareViews(a.value, b.value) || a.ballot - b.ballot

export function encodeDecision(decision: ViewDecision): tutti.Value.$Properties {
  const { next, cut, into, merged, gone, graceful, tenureMs } = decision
  return {
    next: next === null ? undefined : encodeView(next),
    cut: [...cut],
    into: into === null ? undefined : fromHex(into),
    merged: merged.map(fromHex),
    gone: [...gone],
    graceful: graceful && [...graceful],
    tenureMs,
  }
}

/**
 * Returns undefined if the value is malformed.
 * @param members  size of the closing view; undefined if the reader does not know it
 */
export function decodeDecision(
  value: tutti.Value.$Properties | null | undefined,
  members: number | undefined,
): ViewDecision | undefined {
  const { cut, into, merged, gone } = value ?? {}
  if (value == null || (members !== undefined && cut?.length !== members)) return undefined
  const lineage = into?.length === 8 ? toHex(into) : null
  if ((value.next == null) !== (lineage !== null) || merged?.some(({ length }) => length !== 8)) return undefined
  const next = value.next == null ? null : decodeView(value.next)
  if (next === undefined) return undefined
  const graceful = value.graceful?.length ? value.graceful : undefined
  return {
    next,
    cut: (cut ?? []).map(serial),
    into: lineage,
    merged: (merged ?? []).map(toHex),
    gone: gone ?? [],
    graceful,
    tenureMs: value.tenureMs || undefined,
  }
}

/** As `decodeDecision`, for a member of the closing view. A next view of its lineage must have a higher id. */
export function decodeDecisionOn(
  { lineage, id, members }: AgreedView,
  value: tutti.Value.$Properties | null | undefined,
): ViewDecision | undefined {
  const decision = decodeDecision(value, members.length)
  return decision?.next?.lineage === lineage && decision.next.id <= id ? undefined : decision
}

/** Whether `value` is exactly this decision. */
export function isEncoded(decision: ViewDecision, value: tutti.Value.$Properties): boolean {
  const other = decodeDecision(value, decision.cut.length)
  if (other === undefined || other.next?.tag !== decision.next?.tag) return false
  const [a, b] = [decision, other].map(each => tutti.Value.encode(encodeDecision(each)).finish())
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}
