import { EventEmitter } from 'node:events'
import { AsyncScope } from '../base/async-scope.js'
import { notConstructible } from '../base/errors.js'
import type { ClockPort, NetworkPort, Ports, RandomPort } from '../base/ports.js'
import { emitWarning } from '../base/process-warning.js'
import type { Endpoint, MemberReport } from '../base/types.js'
import type { Keyring } from '../protocol/seal/keyring.js'
import { Mismatches } from '../protocol/seal/mismatches.js'
import { SealedNetwork } from '../protocol/seal/sealed-network.js'
import { type ApprovalAnswer, type ApprovalRequest, decodeAnswer, encodeApproval } from '../wire/approval.js'
import { type ControlBody, ControlReader, encodeControl } from '../wire/control-codec.js'
import type { tutti } from '../wire/generated/control.js'
import { groupTagFor, nameCheckFor, withNameCheck } from '../wire/group-name.js'
import { CONTROL, kindOf, lengthOf, NO_RANK, OK, validateHeader } from '../wire/header.js'
import {
  decodeOutcome,
  encodeInstruction,
  type Instruction,
  type InstructionOutcome,
  TICKET_BYTES,
} from '../wire/instruction.js'
import { CONTROL_BYTES_MAX } from '../wire/limits.js'
import { isSealedFor, SEAL_BYTES } from '../wire/sealed.js'
import { Surveyor } from '../wire/survey.js'
import { invisibleDifference } from './advice/option-warnings.js'
import { MemberSearch } from './member-search.js'

interface ObserverEvents {
  /** A member has answered `survey`. */
  report: [report: MemberReport]
  /** A network operation has failed. The next `survey` tries again. */
  error: [error: Error]
}

const INSTRUCT_MS = 100
const INSTRUCT_TRIES_MAX = 30

/** Receives the reports of the members of a group without joining it. Created by `openObserver`. */
export class Observer extends EventEmitter<ObserverEvents> {
  /** The group's name. */
  readonly name: string
  readonly #groupTag: number
  readonly #nameCheck: number
  readonly #network: NetworkPort
  readonly #mismatches: Mismatches
  readonly #requestBytes: number
  readonly #surveyor: Surveyor
  readonly #reader = new ControlReader()
  readonly #clock: ClockPort
  readonly #random: RandomPort
  readonly #hasPeers: boolean
  /** That of the last survey. Exists only with `peers`. */
  #search: MemberSearch | undefined
  /** Where each report came from. If a server has passed it on, it passes instructions on too. */
  readonly #sources = new WeakMap<MemberReport, Endpoint>()
  /** Receives the answers to the current instruction. */
  #instructed: ((answer: tutti.Instructed.$Properties) => void) | undefined
  #approved: ((answer: tutti.Approved.$Properties, from: Endpoint) => void) | undefined

  /** @internal Use `openObserver`. */
  constructor(group: string, ports: Ports, keyring?: Keyring, hasPeers = false) {
    if (ports?.network === undefined) throw notConstructible('Observer', 'await openObserver(name)')
    super()
    const { network, clock, random, cipher } = ports
    this.#hasPeers = hasPeers
    new AsyncScope().adopt(this)
    this.name = group
    this.#clock = clock
    this.#random = random
    const difference = invisibleDifference(group)
    if (difference !== undefined) emitWarning('TUTTI_GROUP_NAME', difference)
    this.#groupTag = groupTagFor(group)
    this.#nameCheck = nameCheckFor(group)
    const mismatches = new Mismatches(clock, emitWarning)
    this.#mismatches = mismatches
    this.#network = keyring ? new SealedNetwork(network, { group, keyring, cipher, clock, mismatches }) : network
    this.#requestBytes = CONTROL_BYTES_MAX - (keyring ? SEAL_BYTES : 0)
    this.#surveyor = new Surveyor(() => random.next())
    this.#network.start({
      datagram: (bytes, from) => this.#receive(bytes, from),
      failed: error => void (this.listenerCount('error') > 0 && this.emit('error', error)),
      refused: () => {},
      overflowed: () => {},
    })
  }

  /** Requests the reports of all members, which arrive as 'report' events. A member answers at most once a second. */
  survey(): undefined {
    const packets = this.#packets(this.#surveyor.request(this.#requestBytes, this.#hasPeers ? 'wantsNext' : undefined))
    if (this.#hasPeers)
      this.#search = new MemberSearch((to, client) =>
        this.#send(to, client ? this.#packets(this.#surveyor.requestFor(client, this.#requestBytes)) : packets),
      )
    for (const packet of packets) this.#network.multicast(packet, 0, packet.length)
  }

  /**
   * @internal For the operator's commands, one instruction at a time. Resolves with undefined if the member does not
   * answer.
   */
  instruct(member: MemberReport, instruction: Instruction): Promise<InstructionOutcome | undefined> {
    const nonce = this.#random.next()
    let ticket: Uint8Array | undefined
    let tries = 0
    const to = this.#sources.get(member) ?? member.endpoint
    return new Promise(resolve => {
      const end = (outcome?: InstructionOutcome): void => {
        this.#clock.disarm()
        this.#instructed = undefined
        resolve(outcome)
      }
      const send = (): void => {
        if (tries++ === INSTRUCT_TRIES_MAX) return end()
        this.#send(to, this.#packets(encodeInstruction(instruction, member, nonce, ticket)))
        this.#clock.arm(this.#clock.now() + INSTRUCT_MS, send)
      }
      this.#instructed = answer => {
        if (answer.nonce !== nonce) return
        const outcome = decodeOutcome(answer)
        if (outcome !== undefined) return end(outcome)
        if (answer.ticket?.length !== TICKET_BYTES) return
        ticket = answer.ticket
        send()
      }
      send()
    })
  }

  /** @internal For `tutti reconfigure`. `answered` gets the answers to these requests, until the next call. */
  approve(requests: readonly ApprovalRequest[], answered: (answer: ApprovalAnswer, from: Endpoint) => void): void {
    const nonce = this.#random.next()
    this.#approved = (answer, from) => answer.nonce === nonce && answered(decodeAnswer(answer), from)
    for (const packet of requests.flatMap(request => this.#packets(encodeApproval(request, nonce), this.#requestBytes)))
      this.#network.multicast(packet, 0, packet.length)
  }

  close(): Promise<void> {
    return this.#network.close()
  }

  #packets(body: ControlBody, packetBytes = CONTROL_BYTES_MAX): Uint8Array[] {
    const frame = { groupTag: this.#groupTag, viewTag: 0, rank: NO_RANK, packetBytes }
    return encodeControl(withNameCheck(body, this.#nameCheck), frame)
  }

  #send(to: Endpoint, packets: readonly Uint8Array[]): void {
    for (const packet of packets) this.#network.unicast(to, packet, 0, packet.length)
  }

  #receive(bytes: Uint8Array, from: Endpoint): void {
    if (isSealedFor(this.name, bytes)) return this.#mismatches.report('missing', from)
    // The answers that a server passes on may arrive as a train.
    for (let at = 0; validateHeader(bytes, at, bytes.length, this.#groupTag) === OK; at += lengthOf(bytes, at))
      if (kindOf(bytes, at) === CONTROL) this.#onControl(bytes, at, from)
  }

  #onControl(bytes: Uint8Array, at: number, from: Endpoint): void {
    const { surveyed, instructed, approved } = this.#reader.read(bytes, at, from) ?? {}
    if (instructed) this.#instructed?.(instructed)
    if (approved) this.#approved?.(approved, from)
    const received = surveyed && this.#surveyor.read(surveyed, from)
    if (!received) return
    const report = this.#search ? this.#search.onReport(received, surveyed) : received
    if (report === undefined) return
    this.#sources.set(report, received.endpoint)
    this.emit('report', report)
  }
}
