import type { Endpoint, MemberReport } from '../../base/types.js'
import { fromHex } from '../../wire/bytes.js'
import { keyOf } from '../../wire/endpoints.js'
import type { tutti } from '../../wire/generated/control.js'
import { NO_RANK } from '../../wire/header.js'
import { encodeReport, Surveyor } from '../../wire/survey.js'
import type { Peer } from '../../wire/view-codec.js'
import { peerOf } from '../../wire/view-codec.js'
import type { Outbox } from '../contract/outbox.js'
import type { ControlSender } from './control-sender.js'
import { SurveyLimit } from './survey-limit.js'

/** Bounds the requests that forged answers can cause. */
const NAMED_MAX = 8
/** An observer finds all members unless so many in a row are silent. */
const NEXT_MAX = 8

/** Reports the state of this member to observers, and requests that of the others. Each engine has its own `report`. */
export abstract class SurveyProtocol {
  readonly #outbox: Outbox
  readonly #sender: ControlSender
  readonly #surveyor: Surveyor
  readonly #directLimit = new SurveyLimit()
  /** An observer asks a client both directly and through a server, and must not take two places. */
  readonly #passedOnLimit = new SurveyLimit()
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

  /** Whether the observer can ask that member through the server that gives it this report. */
  protected isAskedThroughServer(_peer: Peer, _isPassedOn: boolean): boolean {
    return false
  }

  /** Requests the reports of all other members. */
  begin(): void {
    const request = this.#surveyor.request(this.#sender.controlBytes, this.wantsVoters ? 'wantsVoters' : undefined)
    for (const to of [null, ...this.#named.values()]) this.#sender.send(to, 0, NO_RANK, request)
    this.#named.clear()
  }

  /** A request arrived in a packet of `bytes`. */
  answer(
    { nonce, wantsVoters, wantsNext, client }: tutti.Survey.$Properties,
    bytes: number,
    from: Endpoint,
    nowMs: number,
  ): void {
    // Without a view, this member cannot tell a server from a stranger.
    const isPassedOn = Boolean(client?.length) && this.others.length > 0
    // The server limits each observer. Here, only the nonce tells its observers apart.
    if (isPassedOn ? !this.#passedOnLimit.admit(`${nonce}`, nowMs) : !this.#directLimit.admit(keyOf(from), nowMs))
      return
    const bytesMax = Math.min(bytes, this.#sender.controlBytes)
    const voters = wantsVoters ? this.others.filter(({ voter }) => voter) : []
    const next = (wantsNext ? this.others.slice(0, NEXT_MAX) : []).map(peer => ({
      ...peer.endpoint,
      client: this.isAskedThroughServer(peer, isPassedOn) ? fromHex(peer.incarnation) : undefined,
    }))
    const answer = encodeReport(this.report(nowMs), nonce ?? 0, bytesMax, { voters, next, client })
    this.#sender.reply(from, bytesMax, answer)
  }

  onReport(surveyed: tutti.Surveyed.$Properties, from: Endpoint): void {
    const report = this.#surveyor.read(surveyed, from)
    if (report === undefined) return
    this.#outbox.events.push({ type: 'report', report })
    for (const voter of this.wantsVoters ? (surveyed.voters ?? []).map(peerOf) : [])
      if (voter !== undefined && this.#named.size < NAMED_MAX) this.#named.set(keyOf(voter.endpoint), voter.endpoint)
  }
}
