import { evictOldest } from '../../base/recent.js'
import type { Endpoint, Standing } from '../../base/types.js'
import { fromHex, randomId, toHex } from '../../wire/bytes.js'
import { keyOf } from '../../wire/endpoints.js'
import type { tutti } from '../../wire/generated/control.js'
import {
  addresseeOf,
  decodeInstruction,
  encodeOutcome,
  type Instruction,
  type InstructionOutcome,
} from '../../wire/instruction.js'
import { absentSeats } from '../../wire/seats.js'
import { isServed } from '../../wire/served.js'
import { isFullMember } from '../../wire/topology.js'
import type { Peer } from '../../wire/view-codec.js'
import type { Outbox } from '../contract/outbox.js'
import type { InstalledView } from '../membership/installed-view.js'
import type { Membership } from '../membership/membership.js'
import type { ControlSender } from './control-sender.js'

/** The parts of the engine that instructions use. */
interface InstructedEngine {
  readonly self: Peer
  readonly outbox: Outbox
  readonly standing: Standing
  reform(nowMs: number): void
}

/** An instruction that is delayed for longer is not carried out. */
const TICKET_MS = 2_000
const TICKETS_MAX = 8

interface Ticket {
  readonly id: string
  readonly untilMs: number
  /** The outcome of the instruction that has used the ticket. A repetition gets the same answer. */
  outcome?: InstructionOutcome
}

/**
 * Carries out the instructions of operators, who are not members. The first request only gets a ticket, which is good
 * for one instruction from that endpoint. So a packet that is duplicated, delayed or recorded has no effect: 1. The
 * operator asks for a re-forming. 2. The quorum returns, and the member refuses. 3. The quorum is lost again. 4. A copy
 * of the packet arrives.
 */
export class Instructions {
  readonly #engine: InstructedEngine
  readonly #membership: Membership
  readonly #sender: ControlSender
  readonly #random: () => number
  /** By endpoint and nonce, from the oldest to the newest. */
  readonly #tickets = new Map<string, Ticket>()

  constructor(engine: InstructedEngine, membership: Membership, sender: ControlSender, random: () => number) {
    this.#engine = engine
    this.#membership = membership
    this.#sender = sender
    this.#random = random
  }

  /** A request arrived in a packet of `bytes`. */
  onRequest(request: tutti.Instruct.$Properties, bytes: number, from: Endpoint, nowMs: number): void {
    const { nonce } = request
    const ticket = this.#ticketFor(`${keyOf(from)} ${nonce}`, nowMs)
    if (toHex(request.ticket ?? new Uint8Array()) !== ticket.id)
      return this.#sender.reply(from, bytes, { instructed: { nonce, ticket: fromHex(ticket.id) } })
    ticket.outcome ??= this.#isCurrent(request) ? this.#carryOut(decodeInstruction(request), nowMs) : 'outdated'
    this.#sender.reply(from, bytes, { instructed: { nonce, outcome: encodeOutcome(ticket.outcome) } })
  }

  #ticketFor(key: string, nowMs: number): Ticket {
    const tickets = this.#tickets
    for (const [each, { untilMs }] of tickets) if (nowMs >= untilMs) tickets.delete(each)
    const ticket = tickets.get(key) ?? { id: randomId(this.#random), untilMs: nowMs + TICKET_MS }
    evictOldest(tickets.set(key, ticket), TICKETS_MAX)
    return ticket
  }

  /** Whether this member is still where the operator has seen it. */
  #isCurrent(request: tutti.Instruct.$Properties): boolean {
    const { incarnation, place } = addresseeOf(request)
    const view = this.#membership.installed?.view
    return incarnation === this.#engine.self.incarnation && place?.lineage === view?.lineage && place?.view === view?.id
  }

  #carryOut(instruction: Instruction | undefined, nowMs: number): InstructionOutcome {
    switch (instruction?.action) {
      case 'leave':
        return this.#leave()
      case 'exclude':
        return this.#exclude(instruction.name)
      case 'reform':
        return this.#reform(nowMs)
      case 'unseat':
        return this.#unseat(instruction.name, nowMs)
      default:
        return 'unsupported'
    }
  }

  #leave(): InstructionOutcome {
    const { installed } = this.#membership
    if (installed?.hasQuorum === false) return 'no quorum'
    if (installed !== null && isNeeded(installed)) return 'needed'
    this.#engine.outbox.events.push({ type: 'removed' })
    return 'done'
  }

  #exclude(name: string): InstructionOutcome {
    const { installed } = this.#membership
    const rank = installed?.view.members.findIndex(member => member.name === name) ?? -1
    if (installed === null || rank < 0 || rank === installed.rank) return 'outdated'
    return installed.exclude(rank) ? 'done' : 'no quorum'
  }

  #unseat(id: string, nowMs: number): InstructionOutcome {
    const { installed } = this.#membership
    if (!installed?.hasQuorum) return 'no quorum'
    const { seats = [], members, quorumMin } = installed.view
    if (!installed.isCoordinator(nowMs) || !absentSeats(seats, members).some(seat => seat.id === id)) return 'outdated'
    if (seats.length <= quorumMin) return 'needed'
    installed.giveUpSeat(id, nowMs)
    return 'done'
  }

  #reform(nowMs: number): InstructionOutcome {
    const { hasQuorum, history } = this.#engine.standing
    if (hasQuorum) return 'has quorum'
    if (history === null || this.#membership.isLeaving) return 'outdated'
    this.#engine.reform(nowMs)
    return 'done'
  }
}

/** Whether the group could not write without this member: too few voters would be left, or it is the last to lead. */
function isNeeded({ view, rank: self, detector }: InstalledView): boolean {
  const others = view.members.filter(
    (_, rank) => rank !== self && isFullMember(view, rank) && !detector.suspects.has(rank),
  )
  const leavesWitnesses = !isServed(view) && others.every(({ role }) => role === 'witness')
  return view.members[self].voter && (others.length < view.quorumMin || leavesWitnesses)
}
