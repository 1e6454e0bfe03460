import { healthOf } from '../base/health.js'
import type {
  Endpoint,
  Health,
  MemberChange,
  MemberCondition,
  MemberReport,
  ReportedChange,
  ReportedCounter,
  ReportedSeat,
  SendLimit,
  Standing,
  ViewCause,
} from '../base/types.js'
import { fromHex, toHex } from './bytes.js'
import type { ControlBody } from './control-codec.js'
import { tutti } from './generated/control.js'
import { NAME_CHECK_BYTES } from './group-name.js'
import { HEADER_BYTES } from './header.js'
import { CONTROL_BYTES_MAX, MEMBERS_MAX, NAME_BYTES_MAX } from './limits.js'
import { decodeMeta, encodeMeta, metaBytes } from './meta.js'
import { decodeDelays, encodeReader, encodeSequencer } from './reported-delays.js'
import { decodeFeed, encodeHistory } from './reported-feed.js'
import { decodeRelays } from './reported-relays.js'
import { decodeRoster } from './roster.js'
import { decodeSeatId, encodeSeatId } from './seats.js'
import type { Peer } from './view-codec.js'
import { identityOf } from './view-codec.js'

/** By number on the wire. */
const STARTS: readonly ViewCause['start'][] = [null, 'founded', 'continued']
const CHANGES: readonly MemberChange[] = ['unknown', 'graceful', 'excluded', 'joined', 'promoted', 'removed']
const MEMORY_LEVELS = [undefined, 'normal', 'high', 'full'] as const

/** Leaves out those that are malformed. A kind of change from a later release counts as omitted. */
const decodeChanges = (all: readonly tutti.ReportedChange.$Properties[]): ReportedChange[] =>
  all.flatMap(({ view, size, ageMs, start, names, changes, omitted }) => {
    if (!view || !size || size > MEMBERS_MAX || !Number.isSafeInteger(ageMs ?? 0) || (ageMs ?? 0) < 0) return []
    const members = (names ?? []).flatMap((name, i) => {
      const change = CHANGES[changes?.[i] ?? -1]
      return change === undefined ? [] : { name, change }
    })
    const unread = (names?.length ?? 0) - members.length
    return {
      view,
      size,
      ageMs: ageMs ?? 0,
      start: STARTS[start ?? 0] ?? null,
      members,
      omitted: (omitted ?? 0) + unread,
    }
  })

/** The version in package.json, which a bundle cannot read. */
export const PACKAGE_VERSION = '0.12.0'

const COUNTERS: readonly ReportedCounter[] = [
  ...(['messagesIn', 'messagesOut', 'nacksSent', 'nacksSuppressed', 'repairsSent', 'windowClosings'] as const),
  'droppedPackets',
]
const SEND_LIMITS: readonly SendLimit[] = ['network', 'reader', 'cap']
/** Header, nonce, and the tags and lengths of the message and its padding. */
const REQUEST_BYTES = HEADER_BYTES + 15 + NAME_CHECK_BYTES
const FLAG_BYTES = 2
/** An incarnation with its tag and length. */
const CLIENT_BYTES = 10
/** Tag and length of the message. */
const WRAPPER_BYTES = 5
/** Tag and length of a name. */
const NAME_OVERHEAD_BYTES = 3
const META_OVERHEAD_BYTES = 4
/** Tag and length of a nested message. */
const MESSAGE_OVERHEAD_BYTES = 4
/**
 * This many names of the next members take priority over the metadata, because an operator learns from them who is
 * silent.
 */
const NAMES_BEFORE_META = 8
/** Tag and length of a view change, and the share of the room that all of them may take from the names. */
const CHANGE_OVERHEAD_BYTES = 4
const CHANGES_SHARE = 1 / 3
/** The share of the room that subscriptions may take from the view changes and the names. */
const SUBSCRIPTIONS_SHARE = 2 / 3
/** The share of the remaining room that the name of one relayed client may take. */
const RELAYED_SHARE = 1 / 8

const utf8 = new TextEncoder()

/** Requests the reports of members, and accepts only the answers to its last request. */
export class Surveyor {
  readonly #random: () => number
  /** The nonce of the last request, or null before the first. */
  #nonce: number | null = null

  constructor(random: () => number) {
    this.#random = random
  }

  /** @param packetBytes  the size of the request, and so of the longest answer */
  request(packetBytes = CONTROL_BYTES_MAX, wish?: 'wantsVoters' | 'wantsNext'): ControlBody {
    this.#nonce = this.#random()
    const padding = new Uint8Array(Math.min(packetBytes, CONTROL_BYTES_MAX) - REQUEST_BYTES - (wish ? FLAG_BYTES : 0))
    return { survey: { nonce: this.#nonce, padding, ...(wish && { [wish]: true }) } }
  }

  /** The last request again, for a server that passes it on to the client with that incarnation. */
  requestFor(client: Uint8Array, packetBytes: number): ControlBody {
    const padding = new Uint8Array(packetBytes - REQUEST_BYTES - FLAG_BYTES - CLIENT_BYTES)
    return { survey: { nonce: this.#nonce, padding, wantsNext: true, client } }
  }

  /** Returns undefined if the answer is malformed, or does not answer the last request. */
  read(surveyed: tutti.Surveyed.$Properties, from: Endpoint): MemberReport | undefined {
    return surveyed.nonce === this.#nonce ? decodeReport(surveyed, from) : undefined
  }
}

/** The counters that a report has. */
export function reportedCounters(counters: { readonly [name in ReportedCounter]?: number | null }) {
  const entries = COUNTERS.map(counter => [counter, counters[counter] ?? 0])
  return Object.fromEntries(entries) as MemberReport['counters']
}

/** The parts of an answer that depend on the request. See `Surveyed` in proto/control.proto. */
interface Requested extends Pick<tutti.Surveyed.$Properties, 'client'> {
  readonly voters?: readonly Peer[]
  readonly next?: readonly tutti.ReportedEndpoint.$Properties[]
}

/** @param bytesMax  size of the longest packet. The report has as many names as fit into it */
export function encodeReport(
  report: MemberReport,
  nonce: number,
  bytesMax: number,
  { voters = [], next = [], client }: Requested = {},
): ControlBody {
  const { name, incarnation, version, voter, atMs, place, waiting, sending, laggards, counters } = report
  const surveyed: tutti.Surveyed.$Properties = {
    nonce,
    now: atMs,
    name,
    incarnation: fromHex(incarnation),
    version,
    voter,
    ...sending,
    ...counters,
  }
  if (client?.length) surveyed.client = client
  if (report.sealed) surveyed.sealed = true
  if (report.plaintext) surveyed.plaintext = report.plaintext
  if (report.standing !== null) surveyed.standing = encodeStanding(report.standing)
  if (report.diskFault) surveyed.diskFault = report.diskFault
  if (report.memory) {
    surveyed.memoryPermille = Math.round(1_000 * report.memory.share)
    surveyed.memoryLevel = MEMORY_LEVELS.indexOf(report.memory.level)
  }
  if (waiting !== null) surveyed.reason = waiting.reason
  if (place !== null) {
    const { lineage, view, size, rank, leader } = place
    Object.assign(surveyed, { lineage: fromHex(lineage), view, size, rank, leader })
  }
  surveyed.seat = encodeSeatId(report.seat)
  if (report.servers)
    Object.assign(surveyed, { servers: report.servers.expected, serversPresent: report.servers.present })
  if (laggards) surveyed.lag = { ranks: laggards.map(({ rank }) => rank), ms: laggards.map(({ ms }) => ms) }
  if (report.health) surveyed.health = encodeHealth(report.health)
  const { history, subscriptions = [], subscriptionsOmitted = 0 } = report
  if (subscriptions.length > 0) surveyed.subscriptionCount = subscriptions.length + subscriptionsOmitted
  if (report.relayed) surveyed.relayedCount = report.relayed.length + (report.relayedOmitted ?? 0)
  let room = bytesMax - HEADER_BYTES - WRAPPER_BYTES - tutti.Surveyed.encode(surveyed).finish().length
  const fitting = (names: readonly string[] = []) =>
    names.filter(name => {
      room -= NAME_OVERHEAD_BYTES + utf8.encode(name).length
      return room >= 0
    })
  if (surveyed.health) surveyed.health.names = fitting(report.health!.members.map(({ name }) => name))
  surveyed.waiting = fitting(waiting?.members)
  surveyed.seats = report.seats?.map(encodeSeat).filter(seat => {
    room -= SEAT_OVERHEAD_BYTES + tutti.ReportedSeat.encode(seat).finish().length
    return room >= 0
  })
  const roster = fitting(report.servers?.names)
  if (roster.length === report.servers?.names?.length) surveyed.roster = roster
  surveyed.voters = voters
    .map(voter => ({ ...identityOf(voter), meta: undefined }))
    .filter(voter => {
      room -= SEAT_OVERHEAD_BYTES + tutti.Identity.encode(voter).finish().length
      return room >= 0
    })
  surveyed.next = next.filter(endpoint => {
    room -= SEAT_OVERHEAD_BYTES + tutti.ReportedEndpoint.encode(endpoint).finish().length
    return room >= 0
  })
  surveyed.members = fitting(place?.next.slice(0, NAMES_BEFORE_META))
  const takeRoom = ({ length }: Uint8Array, spared = 0): boolean => {
    const fits = MESSAGE_OVERHEAD_BYTES + length <= room - spared
    if (fits) room -= MESSAGE_OVERHEAD_BYTES + length
    return fits
  }
  const sequencer = report.slowSequencer && encodeSequencer(report.slowSequencer)
  if (sequencer && takeRoom(tutti.ReportedSequencer.encode(sequencer).finish())) surveyed.slowSequencer = sequencer
  surveyed.unread = report.unread
    ?.map(encodeReader)
    .filter(reader => takeRoom(tutti.ReportedReader.encode(reader).finish()))
  const needed = META_OVERHEAD_BYTES + metaBytes(report.meta)
  if (report.meta !== undefined && needed <= room) {
    surveyed.meta = encodeMeta(report.meta)
    room -= needed
  }
  const reach = history && encodeHistory(history)
  if (reach && takeRoom(tutti.ReportedHistory.encode(reach).finish())) surveyed.history = reach
  surveyed.relayed = report.relayed?.filter(name => takeRoom(utf8.encode(name), room * (1 - RELAYED_SHARE)))
  const spared = room * (1 - SUBSCRIPTIONS_SHARE)
  surveyed.subscriptions = subscriptions.filter(each =>
    takeRoom(tutti.ReportedSubscription.encode(each).finish(), spared),
  )
  const roomForNames = room * (1 - CHANGES_SHARE)
  for (const change of report.changes?.map(encodeChange) ?? []) {
    const bytes = CHANGE_OVERHEAD_BYTES + tutti.ReportedChange.encode(change).finish().length
    if (room - bytes < roomForNames) break
    room -= bytes
    surveyed.changes = [...(surveyed.changes ?? []), change]
  }
  surveyed.members.push(...fitting(place?.next.slice(NAMES_BEFORE_META)))
  return { surveyed }
}

function serversOf({ servers, serversPresent, roster }: tutti.Surveyed.$Properties): Pick<MemberReport, 'servers'> {
  const names = decodeRoster(roster)
  return servers ? { servers: { expected: servers, present: serversPresent ?? 0, ...(names && { names }) } } : {}
}

/** Returns undefined if the report is malformed. */
function decodeReport(surveyed: tutti.Surveyed.$Properties, endpoint: Endpoint): MemberReport | undefined {
  const { name, incarnation, now, reason, waiting, plaintext, diskFault, lag } = surveyed
  if (!name || utf8.encode(name).length > NAME_BYTES_MAX || incarnation?.length !== 8) return undefined
  const counters = reportedCounters(surveyed)
  const numbers = [now ?? 0, surveyed.bytesPerSecond ?? 0, surveyed.roundTripMs ?? 0, ...Object.values(counters)]
  if (!numbers.every(number => number >= 0 && number <= Number.MAX_SAFE_INTEGER)) return undefined
  const place = surveyed.lineage?.length ? placeOf(surveyed) : null
  if (place === undefined) return undefined
  const meta = decodeMeta(surveyed.meta)
  const changes = decodeChanges(surveyed.changes ?? [])
  const level = MEMORY_LEVELS[surveyed.memoryLevel ?? 0]
  return {
    name,
    incarnation: toHex(incarnation),
    endpoint: { address: endpoint.address, port: endpoint.port },
    ...(meta && { meta }),
    version: surveyed.version || 'unknown',
    voter: surveyed.voter ?? null,
    ...(surveyed.sealed && { sealed: true }),
    ...((plaintext === 'send' || plaintext === 'accept') && { plaintext }),
    ...((diskFault === 'hung' || diskFault === 'full' || diskFault === 'damaged') && { diskFault }),
    ...(level && { memory: { share: (surveyed.memoryPermille ?? 0) / 1_000, level } }),
    atMs: now ?? 0,
    place,
    waiting: reason ? { reason, members: waiting ?? [] } : null,
    sending: sendingOf(surveyed),
    standing: surveyed.standing ? decodeStanding(surveyed.standing) : null,
    ...seatsOf(surveyed),
    ...serversOf(surveyed),
    ...(lag && { laggards: (lag.ranks ?? []).map((rank, i) => ({ rank, ms: lag.ms?.[i] ?? 0 })) }),
    ...decodeDelays(surveyed),
    ...decodeFeed(surveyed),
    ...decodeRelays(surveyed),
    ...(surveyed.health && decodeHealth(surveyed.health)),
    ...(changes.length > 0 && { changes }),
    counters,
  }
}

/** By number on the wire. */
const CONDITIONS: readonly MemberCondition[] = ['up', 'joining', 'behind', 'down']

const encodeHealth = ({ members, primary }: Health): tutti.ReportedHealth.$Properties => ({
  conditions: members.map(({ condition }) => CONDITIONS.indexOf(condition)),
  convicted: members.map(({ isConvicted }) => isConvicted),
  heights: members.map(({ height }) => height ?? -1),
  primary: members.findIndex(({ name }) => name === primary),
})

function decodeHealth(reported: tutti.ReportedHealth.$Properties): Pick<MemberReport, 'health'> {
  const { conditions, convicted, heights, primary, names } = reported
  const members = (conditions ?? []).slice(0, MEMBERS_MAX).map((condition, rank) => {
    const height = heights?.[rank] ?? -1
    return {
      name: names?.[rank] ?? `rank ${rank}`,
      condition: CONDITIONS[condition] ?? 'down',
      isConvicted: convicted?.[rank] === true,
      height: Number.isSafeInteger(height) && height >= 0 ? height : null,
    }
  })
  return (primary ?? 0) < members.length ? { health: healthOf(members, members[primary ?? 0].name) } : {}
}

/** By number on the wire. */
const SEAT_MEMBERS = ['absent', 'receiving', 'voting'] as const
/** The tag and the length of a seat. */
const SEAT_OVERHEAD_BYTES = 4

const encodeSeat = ({ id, name, member, isFormer }: ReportedSeat): tutti.ReportedSeat.$Properties => ({
  seat: { id: fromHex(id), name },
  member: SEAT_MEMBERS.indexOf(member),
  former: isFormer,
})

function seatsOf(surveyed: tutti.Surveyed.$Properties): Pick<MemberReport, 'seat' | 'seats'> {
  const own = decodeSeatId(surveyed.seat)
  const seats = (surveyed.seats ?? []).flatMap(({ seat, member, former }): ReportedSeat[] => {
    const id = decodeSeatId(seat?.id)
    if (id === undefined) return []
    return [{ id, name: seat?.name ?? '', member: SEAT_MEMBERS[member ?? 0] ?? 'absent', isFormer: former === true }]
  })
  return { ...(own !== undefined && { seat: own }), ...(seats.length > 0 && { seats }) }
}

function encodeStanding({ hasQuorum, isWitness, history }: Standing): tutti.Standing.$Properties {
  if (history === null) return { hasQuorum, witness: isWitness }
  const { lineage, era, view, index, isLogged } = history
  return { hasQuorum, witness: isWitness, lineage: fromHex(lineage), era, view, index, logged: isLogged }
}

function decodeStanding({
  hasQuorum,
  witness,
  lineage,
  era,
  view,
  index,
  logged,
}: tutti.Standing.$Properties): Standing {
  const position = { era: era ?? 0, view: view ?? 0, index: index ?? 0 }
  const isSound = lineage?.length === 8 && Object.values(position).every(Number.isSafeInteger)
  return {
    hasQuorum: hasQuorum === true,
    isWitness: witness === true,
    history: isSound ? { lineage: toHex(lineage), ...position, isLogged: logged === true } : null,
  }
}

function sendingOf({ bytesPerSecond, roundTripMs, limitedBy }: tutti.Surveyed.$Properties): MemberReport['sending'] {
  if (bytesPerSecond == null) return null
  const known = SEND_LIMITS.find(limit => limit === limitedBy)
  return { bytesPerSecond, roundTripMs: roundTripMs ?? null, limitedBy: known ?? null }
}

function placeOf({ lineage, view, size, rank, members, leader }: tutti.Surveyed.$Properties) {
  const next = members ?? []
  if (lineage?.length !== 8 || !view || !size || size > MEMBERS_MAX) return undefined
  if ((rank ?? 0) >= size || (leader ?? 0) >= size || next.length >= size) return undefined
  return { lineage: toHex(lineage), view, size, rank: rank ?? 0, next, leader: leader ?? null }
}

function encodeChange({ start, members, ...numbers }: ReportedChange): tutti.ReportedChange.$Properties {
  const names = members.map(({ name }) => name)
  const changes = members.map(({ change }) => CHANGES.indexOf(change))
  return { ...numbers, start: STARTS.indexOf(start), names, changes }
}
