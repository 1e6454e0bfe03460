import { Recent } from '../../base/recent.js'
import { messagesHead } from '../../log/messages-record.js'
import { RECORD_TYPES } from '../../log/record.js'
import type { CommitStep } from '../../protocol/commit/two-phase.js'
import { proposerOf, roundOf } from '../../protocol/paxos/ballot.js'
import { unpack } from '../../services/msgpack/index.js'
import { REPLICAS_CHANNEL } from '../../services/replica/messages.js'
import { toHex } from '../../wire/bytes.js'
import { addVector, behindVector } from '../../wire/causal-vector.js'
import { CHECK_MARK, MARKED_CHECK_BYTES } from '../../wire/channel-id.js'
import { channelTag, SWITCH, SWITCH_BYTES, TAG_BYTES } from '../../wire/channel-tags.js'
import { type Control, ControlReader } from '../../wire/control-codec.js'
import type { tutti } from '../../wire/generated/control.js'
import {
  CHANNEL,
  CONTROL,
  firstOf,
  flagsOf,
  HEADER_BYTES,
  kindOf,
  MAGIC,
  orderOf,
  rankOf,
  readU32,
  seqOf,
  viewTagOf,
} from '../../wire/header.js'
import { MEMBERS_MAX } from '../../wire/limits.js'
import { CAUSAL, ORDER_RUNS } from '../../wire/order.js'
import { HELLO, legOf, memberTagOf } from '../../wire/relayed.js'
import { distance, FIRST_SEQ, plus } from '../../wire/seqno.js'
import { beatPositionsOf } from '../../wire/short-beat.js'
import type { PacketType } from './marks.js'

/** A packet in the stream of a member, which counts from 1 in each view. */
export interface StreamPosition {
  readonly origin: string
  readonly number: number
}

/** What a packet means to Paxos, to a commit protocol or to PBFT. */
export interface ProtocolStep {
  readonly protocol: 'ballot' | 'commit' | 'vote'
  readonly round: string
  /** The state of the member that has sent it. */
  readonly phase?: string
  /** What it counts as, whose it is if not the sender's, and who counts it if not every receiver. */
  readonly vote?: string
  readonly voter?: string
  readonly counter?: string
}

export const viewKey = (lineage: string, id: number): string => `${lineage} ${id}`

export interface Dissected {
  readonly type: PacketType
  readonly label: string
  /** The texts of the application's messages in the packet. */
  readonly messages?: readonly string[]
  /**
   * Packets with the same gist say the same thing, whoever sends them. By default, that holds only for identical
   * packets of one sender.
   */
  readonly gist?: string
  /** The `viewKey` of its view. */
  readonly view?: string
  readonly viewId?: number
  /** The frame that a control packet holds, or completes. */
  readonly frame?: Control
  readonly position?: StreamPosition
  /** The packets of whose existence a heartbeat or a tail probe tells. */
  readonly mentions?: readonly StreamPosition[]
  /** In causal order: how many messages of each other member must be delivered first. */
  readonly needs?: ReadonlyMap<string, number>
  readonly step?: ProtocolStep
}

/** Names packets, from their bytes alone. It must see all packets of a group, in the order in which they were sent. */
export interface Dissector {
  dissect(packet: Uint8Array): Dissected
}

interface Framed {
  /** The tag of a channel, or 0. */
  readonly channel: number
  readonly bytes: Uint8Array
}

interface DecidedView {
  readonly key: string
  readonly id: number
  /** By rank: the name, and the causal vector so far. */
  readonly names: readonly string[]
  readonly vectors: readonly Float64Array[]
}

type LogRecord = readonly [type: number, body: Uint8Array]
type History = readonly [kind: string, records: readonly LogRecord[]]

/** Begins the label of a packet with log records for a joiner. The indices of their messages follow. */
export const MISSED = 'missed:'

const PACKETS_MAX = 4_096
const VIEWS_MAX = 256
const LENGTH_BYTES = 4
const NOBODY = { address: '', port: 0 }
const [REPLICAS, COMMIT, HISTORY, STATE] = [REPLICAS_CHANNEL, 'tutti:commit', 'tutti:history', 'tutti:state'].map(
  channelTag,
)
const BALLOT = ['prepare', 'promise', 'fill', 'filled', 'accept', 'accepted', 'outbid'] as const
const LABELS: Readonly<Record<string, string>> = {
  beat: 'heartbeat',
  announce: 'tail probe',
  ask: 'state?',
  committed: 'commit',
}
/** By label. A proposer's messages to itself are not on the wire, so its request stands for its own vote. */
const EFFECTS: Readonly<Record<string, Pick<ProtocolStep, 'phase' | 'vote'>>> = {
  prepare: { phase: 'collects promises', vote: 'promise' },
  promise: { phase: 'has promised', vote: 'promise' },
  fill: { phase: 'waits for the flush' },
  filled: { phase: 'has all messages' },
  accept: { phase: 'has proposed the view', vote: 'accepted' },
  accepted: { phase: 'has accepted the view', vote: 'accepted' },
  'vote request': { phase: 'WAIT' },
  ready: { phase: 'READY', vote: 'ready' },
  precommit: { phase: 'PRECOMMIT' },
  precommitted: { vote: 'precommitted' },
  ack: { phase: 'PRECOMMIT', vote: 'precommitted' },
  commit: { phase: 'COMMIT' },
  abort: { phase: 'ABORT' },
}
const utf8 = new TextDecoder()

/** Names the packets of a crash-tolerant group. See proto/wire.md and proto/payloads.md. */
export class GroupDissector implements Dissector {
  readonly #control = new ControlReader()
  /** The packets sent so far, by stream and number. A repair has the same bytes as the packet that was lost. */
  readonly #sent = new Recent<string, Dissected>(PACKETS_MAX)
  /** By tag. */
  readonly #views = new Recent<number, DecidedView>(VIEWS_MAX)
  /** By the tag of a member. */
  readonly #names = new Recent<number, string>(MEMBERS_MAX)

  /** The name of the member that a relayed packet or a hello means, or else its tag. */
  nameOf(tag: number): string {
    return this.#names.get(tag) ?? (tag >>> 0).toString(16)
  }

  /** A relayed packet is taken for the plain one. */
  dissect(packet: Uint8Array): Dissected {
    if (legOf(packet, 0) === HELLO) return { type: 'status', label: 'hello' }
    const view = this.#views.get(viewTagOf(packet, 0))
    if (kindOf(packet, 0) === CONTROL) {
      const control = this.#control.read(packet, 0, NOBODY)
      if (control == null) return { type: 'status', label: 'fragment' }
      // A decision to merge into another lineage has no next view.
      if (control.decide?.value?.next) this.#noteView(control.decide.value.next)
      const inView = view && { viewId: view.id, ...controlInView(control, rankOf(packet, 0), view) }
      return { frame: control, ...this.#ofControl(packet, control), ...inView }
    }
    const key = keyOf(packet, rankOf(packet, 0), seqOf(packet, 0))
    const first = this.#sent.get(key)
    // A client sends the same packet to the servers, and through one of them.
    if (first !== undefined && legOf(packet, 0) !== MAGIC) return first
    if (first !== undefined) return { ...first, type: 'repair', label: `repair ${first.label}` }
    const dissected = { ...ofStream(packet), ...(view && { viewId: view.id, ...streamInView(packet, view) }) }
    this.#sent.set(key, dissected)
    return dissected
  }

  #noteView({ tag, lineage, id, members }: tutti.View.$Properties): void {
    if (this.#views.has(tag!)) return
    const names = members!.map(({ name }) => name!)
    for (const { incarnation, name } of members!) this.#names.set(memberTagOf(toHex(incarnation!)), name!)
    const vectors = names.map(() => new Float64Array(names.length))
    this.#views.set(tag!, { key: viewKey(toHex(lineage!), id!), id: id!, names, vectors })
  }

  #ofControl(packet: Uint8Array, control: Control): Dissected {
    const label = control.body!
    if (control.nack) return { type: 'nack', label: ['NACK', ...this.#requested(packet, control.nack)].join(' ') }
    if (control.suspect || control.decide) return { type: 'ballot', label, gist: `${viewTagOf(packet, 0)} ${label}` }
    if (control.join) return { type: 'transfer', label, gist: toHex(control.join.member!.incarnation!) }
    const step = BALLOT.find(name => name === label)
    if (step === undefined) return { type: 'status', label: LABELS[label] ?? label }
    return { type: 'ballot', label, gist: `${keyOf(packet, rankOf(packet, 0), control[step]!.ballot ?? 0)} ${step}` }
  }

  #requested(packet: Uint8Array, { gaps }: tutti.Nack.$Properties): string[] {
    const labels: string[] = []
    for (const { rank, ranges } of gaps ?? []) {
      for (let i = 0; i < ranges!.length; i += 2) {
        for (let n = 0; n < ranges![i + 1]; n++)
          labels.push(...(this.#sent.get(keyOf(packet, rank ?? 0, plus(ranges![i], n)))?.messages ?? []))
      }
    }
    return labels
  }
}

const keyOf = (packet: Uint8Array, rank: number, seq: number): string => `${viewTagOf(packet, 0)} ${rank} ${seq}`

const positionOf = (origin: string, seq: number): StreamPosition => ({ origin, number: distance(seq, FIRST_SEQ) + 1 })

function controlInView(control: Control, rank: number, { key: view, id, names }: DecidedView): Partial<Dissected> {
  if (control.announce) return { view, mentions: [positionOf(names[rank], control.announce.last!)] }
  if (control.beat)
    return { view, mentions: beatPositionsOf(control.beat).received!.map((seq, of) => positionOf(names[of], seq)) }
  const name = BALLOT.find(each => each === control.body)
  if (name === undefined) return { view }
  const ballot = control[name]!.ballot!
  const counter = names[proposerOf(ballot)]
  const round = `no. ${roundOf(ballot)} of ${counter}, for view ${id + 1}`
  return { view, step: { protocol: 'ballot', round, counter, ...EFFECTS[name] } }
}

function streamInView(packet: Uint8Array, { key: view, names, vectors }: DecidedView): Partial<Dissected> {
  const rank = rankOf(packet, 0)
  const position = positionOf(names[rank], seqOf(packet, 0))
  if (orderOf(packet, 0) !== CAUSAL) return { view, position }
  addVector(packet, 0, vectors[rank])
  return { view, position, needs: new Map(names.map((name, of) => [name, vectors[rank][of]])) }
}

function ofStream(packet: Uint8Array): Dissected {
  if (orderOf(packet, 0) === ORDER_RUNS) return { type: 'order', label: 'order' }
  const framed = messagesIn(packet)
  const messages = framed.filter(({ channel }) => channel === 0).map(({ bytes }) => utf8.decode(bytes))
  if (messages.length > 0) return { type: 'data', label: messages.join(' '), messages }
  const steps = framed.flatMap(commitStepsOf)
  const label = [...new Set(steps)].join(', ')
  if (label !== '') return { type: 'commit', label, step: { protocol: 'commit', round: '', ...EFFECTS[steps.at(-1)!] } }
  if (framed.some(({ channel }) => channel === STATE)) return { type: 'transfer', label: 'state' }
  const history = framed.filter(({ channel }) => channel === HISTORY).map(({ bytes }) => unpack<History>(bytes))
  if (history.some(([kind]) => kind === 'since')) return { type: 'transfer', label: 'what did I miss?' }
  const missed = history.flatMap(([kind, records]) => (kind === 'records' ? records.flatMap(indicesIn) : []))
  if (missed.length > 0) return { type: 'transfer', label: `${MISSED} ${missed.join(' ')}` }
  return { type: 'status', label: 'service' }
}

/** The indices of the messages in a log record. */
function indicesIn([type, body]: LogRecord): number[] {
  if (type !== RECORD_TYPES.messages) return []
  const { index, count } = messagesHead({ body })
  return Array.from({ length: count }, (_, i) => index + i)
}

/** The messages that begin and end in a packet. */
function messagesIn(packet: Uint8Array): Framed[] {
  let at = orderOf(packet, 0) === CAUSAL ? behindVector(packet, 0) : HEADER_BYTES
  const hasChannel = (flagsOf(packet, 0) & CHANNEL) !== 0
  let channel = hasChannel ? readU32(packet, at) : 0
  at += (hasChannel ? TAG_BYTES : 0) + firstOf(packet, 0)
  const messages: Framed[] = []
  while (at + LENGTH_BYTES <= packet.length) {
    if (packet[at] === CHECK_MARK) {
      at += MARKED_CHECK_BYTES
      continue
    }
    if (packet[at] === SWITCH) {
      channel = readU32(packet, at + 1)
      at += SWITCH_BYTES
      continue
    }
    const end = at + LENGTH_BYTES + readU32(packet, at)
    if (end <= packet.length) messages.push({ channel, bytes: packet.subarray(at + LENGTH_BYTES, end) })
    at = end
  }
  return messages
}

/** The textbook's names for what a message says about a transaction. */
function commitStepsOf({ channel, bytes }: Framed): string[] {
  if (channel === COMMIT) return [nameOfStep(unpack<CommitStep[]>(bytes).at(-1)!)]
  if (channel !== REPLICAS) return []
  const [kind, state, change] = unpack<[string, string, Uint8Array]>(bytes)
  if (kind !== 'change' || !state.startsWith('tutti/tx ')) return []
  return unpack<[string, string, CommitStep][]>(change).flatMap(([operation, , decision]) => {
    if (operation === 'begin') return ['vote request']
    if (operation === 'decide') return [nameOfStep(decision)]
    return operation === 'yes' ? ['ready'] : []
  })
}

const nameOfStep = (step: CommitStep): string => (typeof step === 'string' ? (LABELS[step] ?? step) : 'abort')
