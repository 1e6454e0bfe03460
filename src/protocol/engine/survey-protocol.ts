import type { Endpoint, MemberReport } from '../../base/types.js'
import { keyOf } from '../../wire/endpoints.js'
import type { tutti } from '../../wire/generated/control.js'
import { NO_RANK } from '../../wire/header.js'
import { encodeReport, Surveyor } from '../../wire/survey.js'
import type { Peer } from '../../wire/view-codec.js'
import { peerOf } from '../../wire/view-codec.js'
import type { Outbox } from '../contract/outbox.js'
import type { ControlSender } from './control-sender.js'

/** Shortest time between two answers to one endpoint. */
const ANSWER_MS = 1_000
/** Number of endpoints that a member answers in that time. */
const OBSERVERS_MAX = 8
/** Bounds the requests that forged answers can cause. */
const NAMED_MAX = 8

/** Reports the state of this member to observers, and requests that of the others. Each engine has its own `report`. */
export abstract class SurveyProtocol {
  readonly #outbox: Outbox
  readonly #sender: ControlSender
  readonly #surveyor: Surveyor
  /** By endpoint. */
  readonly #answeredAtMs = new Map<string, number>()
  /** The voters that the answers to the last request have named, by endpoint. */
  readonly #named = new Map<string, Endpoint>()

  constructor(outbox: Outbox, sender: ControlSender, random: () => number) {
    this.#outbox = outbox
    this.#sender = sender
    this.#surveyor = new Surveyor(random)
  }

  /** The report of this member itself. */
  abstract report(nowMs: number): MemberReport

  /** Whether this member must hear every voter, even one at an address that the option `peers` lacks. */
  protected get wantsVoters(): boolean {
    return false
  }

  /** The other members of the view, from the next rank on. */
  protected get others(): readonly Peer[] {
    return []
  }

  /** Requests the reports of all other members. */
  begin(): void {
    const request = this.#surveyor.request(this.#sender.controlBytes, this.wantsVoters ? 'wantsVoters' : undefined)
    for (const to of [null, ...this.#named.values()]) this.#sender.send(to, 0, NO_RANK, request)
    this.#named.clear()
  }

  /** A request arrived in a packet of `bytes`. */
  answer(
    { nonce, wantsVoters, wantsNext }: tutti.Survey.$Properties,
    bytes: number,
    from: Endpoint,
    nowMs: number,
  ): void {
    if (!this.#admitSurvey(from, nowMs)) return
    const bytesMax = Math.min(bytes, this.#sender.controlBytes)
    const voters = wantsVoters ? this.others.filter(({ voter }) => voter) : []
    const next = wantsNext ? this.others.map(({ endpoint }) => endpoint) : []
    this.#sender.reply(from, bytesMax, encodeReport(this.report(nowMs), nonce ?? 0, bytesMax, voters, next))
  }

  onReport(surveyed: tutti.Surveyed.$Properties, from: Endpoint): void {
    const report = this.#surveyor.read(surveyed, from)
    if (report === undefined) return
    this.#outbox.events.push({ type: 'report', report })
    for (const voter of this.wantsVoters ? (surveyed.voters ?? []).map(peerOf) : [])
      if (voter !== undefined && this.#named.size < NAMED_MAX) this.#named.set(keyOf(voter.endpoint), voter.endpoint)
  }

  /** Returns whether to answer that observer, which gets at most one answer in ANSWER_MS. */
  #admitSurvey({ address, port }: Endpoint, nowMs: number): boolean {
    for (const [endpoint, atMs] of this.#answeredAtMs) {
      if (nowMs - atMs >= ANSWER_MS) this.#answeredAtMs.delete(endpoint)
    }
    const endpoint = `${address} ${port}`
    if (this.#answeredAtMs.size === OBSERVERS_MAX || this.#answeredAtMs.has(endpoint)) return false
    this.#answeredAtMs.set(endpoint, nowMs)
    return true
  }
}
