import type { NetworkHandler, NetworkPort, Ports } from '../../../src/base/ports.js'
import type { Endpoint } from '../../../src/base/types.js'
import { approvalText, listDigest } from '../../../src/protocol/byzantine/epochs/succession.js'
import {
  type ByzantineFrame,
  type ByzantineStatus,
  type Claim,
  type Proposal,
  STATUS,
  type Succession,
} from '../../../src/protocol/byzantine/messages.js'
import { signStatus } from '../../../src/protocol/byzantine/peers.js'
import { digestOf, epochOf, FIRST_EPOCH, publicKeysOf, type Roster } from '../../../src/protocol/byzantine/roster.js'
import { batchDigest, StatementSigner } from '../../../src/protocol/byzantine/statements.js'
import { byzantineTagOf } from '../../../src/protocol/byzantine/transport/group-tag.js'
import { FrameReader, PacketWriter, UNIT_BYTES } from '../../../src/protocol/byzantine/transport/packets.js'
import { Outbox } from '../../../src/protocol/contract/outbox.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { CONTROL, HEADER_BYTES, kindOf, OK, validateHeader } from '../../../src/wire/header.js'

export const LIES = [
  'silent',
  'slow',
  'half-send',
  'withhold',
  'poison',
  'censor',
  'equivocate',
  'forge',
  'replay',
  'false-status',
  'greedy',
  'usurp',
  'tamper',
] as const

export type Lie = (typeof LIES)[number]

/** For each field of a succession, ways to change it while the approvals remain those of honest members. */
const TAMPERINGS: { readonly [Field in keyof Succession]-?: (honest: Succession) => Succession[Field][] } = {
  roster: ({ roster }) => [digestOf(roster)],
  epoch: ({ epoch }) => [
    { ...epoch, number: epoch.number + 1 },
    { ...epoch, id: digestOf(epoch.id) },
    { ...epoch, base: epoch.base + 1e9 },
  ],
  lineage: ({ lineage }) => ['', digestOf(lineage).slice(0, 16)],
  members: ({ members }) => [members.toReversed(), members.map(each => ({ ...each, name: `${each.name}'` }))],
  approvals: ({ approvals }) => [approvals.slice(1), approvals.map(each => ({ ...each, signer: 0 }))],
  restoration: ({ roster }) => [{ group: 'planted', source: roster }],
}

/** The successions that differ from this one in a single field. */
export const tamperedCopiesOf = (honest: Succession): Succession[] =>
  Object.entries(TAMPERINGS).flatMap(([field, vary]) => vary(honest).map(value => ({ ...honest, [field]: value })))

/** Just under the default round timeout. */
const SLOW_MS = 230
const CAPTURED_MAX = 64
/** How many times a greedy member asks for a whole block in one request. */
const GREEDY_COPIES = 8

/**
 * The network port of a faulty member. An ordinary engine runs behind it, and the port alters and re-signs what the
 * engine sends.
 */
export class Liar implements NetworkPort {
  readonly endpoint: Endpoint
  readonly packetBytes: number
  readonly receiveBufferBytes: number
  readonly path: NetworkPort['path']
  lies: readonly Lie[] = []
  /** The rank of the sender whom the lie 'censor' ignores. It also ignores all approvals of new members. */
  victim = 0
  readonly #sim: Simulation
  readonly #ports: Ports
  #roster: Roster
  /** The rosters that it has heard of, by digest. */
  readonly #rosters = new Map<string, Roster>()
  readonly #name: string
  readonly #random: SeededRandom
  readonly #outbox = new Outbox()
  readonly #writer: PacketWriter
  readonly #reader = new FrameReader()
  /** The endpoints of the other members, by port number. */
  readonly #others = new Map<number, Endpoint>()
  readonly #captured: ByzantineFrame[] = []
  /** The largest block that it has heard of. */
  #largest: Claim | undefined
  /** The last request that it has sent or heard, which may be for a snapshot. */
  #fetch: ByzantineFrame | undefined
  #lineage = ''
  #height = 1
  #oldCheckpoints: ByzantineStatus['checkpoints'] = []

  constructor(sim: Simulation, ports: Ports, roster: Roster, name: string, random: SeededRandom) {
    const { network } = ports
    this.endpoint = network.endpoint
    this.packetBytes = network.packetBytes
    this.receiveBufferBytes = network.receiveBufferBytes
    this.path = network.path
    this.#sim = sim
    this.#ports = ports
    this.#roster = roster
    this.#rosters.set(roster.digest, roster)
    this.#name = name
    this.#random = random
    this.#writer = new PacketWriter(this.#outbox, {
      group: roster.settings.group,
      packetBytes: network.packetBytes,
      checkBodies: false,
    })
  }

  get signing(): StatementSigner {
    return new StatementSigner(
      this.#roster,
      this.#roster.names.indexOf(this.#name),
      this.#roster.signatures,
      this.#lineage,
    )
  }

  start(handler: NetworkHandler): void {
    this.#ports.network.start({
      ...handler,
      datagram: (bytes, from, ...rest) => {
        const frame = kindOf(bytes, 0) === CONTROL ? this.#reader.read(bytes, 0) : null
        this.#others.set(from.port, from)
        if (frame) this.#capture(frame)
        const isUnwelcome = frame?.claim?.sender === this.victim || Boolean(frame?.succession)
        if (!this.#tells('censor') || !isUnwelcome) handler.datagram(bytes, from, ...rest)
      },
    })
  }

  multicast(bytes: Uint8Array, offset: number, length: number, packetBytes?: number): void {
    this.#intercept(null, bytes.slice(offset, offset + length), packetBytes)
  }

  unicast(to: Endpoint, bytes: Uint8Array, offset: number, length: number, packetBytes?: number): void {
    this.#intercept(to, bytes.slice(offset, offset + length), packetBytes)
  }

  probe(to: Endpoint, bytes: Uint8Array): void {
    this.#ports.network.probe(to, bytes)
  }

  reach(endpoints: readonly Endpoint[]): void {
    this.#ports.network.reach(endpoints)
  }

  close(): Promise<void> {
    return this.#ports.network.close()
  }

  /** @param to  the receiver, or null for all members */
  send(to: Endpoint | null, frame: ByzantineFrame): void {
    const epoch = this.#roster.epoch.number
    this.#writer.frame(to, epoch === 0 ? frame : { ...frame, epoch })
    for (const { bytes, offset, length } of this.#outbox.datagrams)
      this.#transmit(to, bytes.subarray(offset, offset + length))
    this.#outbox.clearDatagrams()
  }

  #tells(lie: Lie, probability = 1): boolean {
    return this.lies.includes(lie) && this.#random.chance(probability)
  }

  #capture(frame: ByzantineFrame): void {
    const succession = frame.succession ?? (frame.proposal ?? frame.decision)?.batch.succession
    const next = succession && this.#roster.with(succession.members, FIRST_EPOCH)
    if (next) this.#rosters.set(next.digest, next)
    if (frame.claim && frame.claim.length > (this.#largest?.length ?? 0)) this.#largest = frame.claim
    if (frame.fetch?.ranges.length) this.#fetch = frame
    this.#captured[Math.min(this.#captured.length, this.#random.below(CAPTURED_MAX))] = frame
  }

  #intercept(to: Endpoint | null, bytes: Uint8Array, packetBytes: number | undefined): void {
    if (this.#tells('silent')) return
    // Surveys have another group tag.
    if (validateHeader(bytes, 0, bytes.length, byzantineTagOf(this.#roster.settings.group)) !== OK)
      return this.#transmit(to, bytes, packetBytes)
    if (kindOf(bytes, 0) !== CONTROL) {
      if (this.#tells('poison', to === null ? 0.3 : 1)) bytes[HEADER_BYTES] ^= 1
      if (!this.#tells('withhold')) this.#transmit(to, bytes, packetBytes)
      return
    }
    const frame = this.#reader.read(bytes, 0)
    if (!frame) return
    this.#capture(frame)
    if (frame.status) this.send(to, this.#status(STATUS.decode(frame.status.status)!))
    else if (frame.proposal?.batch.succession && this.#tells('tamper'))
      this.send(to, this.#propose(frame.proposal, this.#random.pick(tamperedCopiesOf(frame.proposal.batch.succession))))
    else if (frame.succession && this.#tells('tamper'))
      this.send(to, { succession: this.#random.pick(tamperedCopiesOf(frame.succession)) })
    else if (frame.proposal && this.#tells('usurp', 0.5))
      this.send(to, this.#propose(frame.proposal, this.#usurpation()))
    else if (this.#tells('slow')) this.#sim.at(this.#sim.nowMs + SLOW_MS, () => this.send(to, frame))
    else if (to === null && this.#tells('equivocate'))
      for (const each of this.#others.values()) this.send(each, each.port % 2 === 0 ? frame : this.#rival(frame))
    else this.send(to, this.#tells('forge', 0.3) ? this.#forge(frame) : frame)
    if ((frame.status || frame.vote) && this.#tells('greedy', frame.status ? 1 : 0.1)) this.#requestAgain()
    if (frame.status && this.#tells('usurp', 0.3)) this.send(null, { succession: this.#usurpation() })
    if (this.#tells('replay', 0.1)) this.send(null, this.#random.pick(this.#captured))
  }

  /** Asks all members for decisions and a block that it has. */
  #requestAgain(): void {
    this.send(null, { sync: { height: 1 + this.#random.below(this.#height) } })
    if (this.#fetch !== undefined) this.send(null, this.#fetch)
    if (this.#largest === undefined) return
    const { digest, length } = this.#largest
    const ranges = Array.from({ length: GREEDY_COPIES }, () => [0, Math.ceil(length / UNIT_BYTES)]).flat()
    this.send(null, { fetch: { digest, ranges } })
  }

  #transmit(to: Endpoint | null, bytes: Uint8Array, packetBytes?: number): void {
    const { network } = this.#ports
    if (to !== null) network.unicast(to, bytes, 0, bytes.length, packetBytes)
    else if (!this.#tells('half-send')) network.multicast(bytes, 0, bytes.length, packetBytes)
    else for (const each of this.#others.values()) if (each.port % 2 === 0) this.#transmit(each, bytes, packetBytes)
  }

  #status(truth: ByzantineStatus): ByzantineFrame {
    if (epochOf(truth).number !== this.#roster.epoch.number)
      this.#roster = (this.#rosters.get(truth.roster) ?? this.#roster).at(epochOf(truth))
    this.#lineage = truth.lineage
    this.#height = truth.height
    if (this.#oldCheckpoints.length === 0) this.#oldCheckpoints = truth.checkpoints
    const invented = [{ height: truth.height + 9, digest: digestOf('planted'), length: 2 ** 31 }]
    const lie = this.#tells('false-status') && {
      height: this.#random.pick([1, 2 ** 40]),
      oldest: this.#random.pick([1, 2 ** 40]),
      checkpoints: this.#random.pick([this.#oldCheckpoints, invented]),
      receiveBufferBytes: 1,
      packetBytes: 1,
      incumbents: [],
      hasLeft: this.#random.chance(0.5),
    }
    const epoch = { number: epochOf(truth).number + 1, id: digestOf('planted'), base: truth.height }
    const later = this.#tells('usurp', 0.3) && { epoch }
    return { status: signStatus(this.#name, { ...truth, ...lie, ...later }, this.#ports.signatures!) }
  }

  /** Forges a list in which a puppet takes the victim's place, approved by this member 2k + 1 times. */
  #usurpation(): Succession {
    const { signing } = this
    const { digest, epoch, scope, settings, quorum } = this.#roster
    const puppet = publicKeysOf(this.#roster.signatures).encode('puppet', 'puppet')
    const members = this.#roster.members.map((each, rank) => (rank === this.victim ? { ...each, key: puppet } : each))
    const signature = signing.sign(approvalText(scope, this.#lineage, listDigest(settings.group, members)))
    const approvals = new Array(quorum).fill({ signer: signing.rank, signature })
    return { roster: digest, epoch, lineage: this.#lineage, members, approvals }
  }

  /** The proposal, with that succession as its content. */
  #propose(proposal: Proposal, succession: Succession): ByzantineFrame {
    const { signing } = this
    const batch = { ...proposal.batch, claims: [], succession }
    const vote = { ...proposal.vote, digest: batchDigest(batch) }
    return { proposal: { ...proposal, batch, vote: { ...vote, signature: signing.sign(signing.voteText(vote)) } } }
  }

  /** A validly signed proposal or vote for another batch. */
  #rival(frame: ByzantineFrame): ByzantineFrame {
    const { signing } = this
    const { proposal } = frame
    const original = proposal?.vote ?? frame.vote
    if (!original) return frame
    const batch = proposal && { ...proposal.batch, author: signing.rank, claims: proposal.batch.claims.slice(1) }
    const unsigned = { ...original, digest: batch ? batchDigest(batch) : digestOf(original.digest) }
    const vote = { ...unsigned, signature: signing.sign(signing.voteText(unsigned)) }
    return batch ? { proposal: { ...proposal, batch, vote } } : { vote }
  }

  /** Evidence that the other members have not signed. */
  #forge(frame: ByzantineFrame): ByzantineFrame {
    const { signing } = this
    const { claim, change } = frame
    if (claim) return { claim: { ...claim, sender: this.victim, number: claim.number + this.#random.below(3) } }
    if (change) {
      const locked = { ...change, locked: change.round }
      return { change: { ...locked, signature: signing.sign(signing.changeText(locked)) } }
    }
    const original = (frame.proposal ?? frame.decision)?.batch
    const batch = original && { ...original, claims: [] }
    const commitOf = (digest: string) => {
      const text = signing.voteText({ isCommit: true, height: batch?.height ?? 9, round: 0, digest })
      return { signer: signing.rank, text, signature: signing.sign(text) }
    }
    if (!batch) return { accusation: { member: this.victim, statements: ['x', 'y'].map(digestOf).map(commitOf) } }
    const votes = new Array(this.#roster.quorum).fill(commitOf(batchDigest(batch)))
    return { decision: { batch, certificate: { round: 0, votes } } }
  }
}
