import type { tutti } from '../../../wire/generated/control.js'
import { serial } from '../../../wire/seqno.js'
import { type AgreedView, decodeDecisionOn, type ViewDecision } from '../../../wire/view-codec.js'
import type { Vote } from '../../paxos/acceptor.js'
import { proposerOf, roundOf } from '../../paxos/ballot.js'
import type { ClosableStreams } from '../effects.js'
import type { SuspicionReports } from '../failure/suspicion-reports.js'
import { decodeHeld } from './held-packets.js'
import { decodeStandIns } from './stand-ins.js'
import type { ViewAgreement } from './view-agreement.js'

/** The highest round that a frame can have. The rounds above it remain for this member's own ballots. */
const ROUND_MAX = 2 ** 36
/**
 * The highest acceptable round is ROUNDS_AT_ONCE, plus one for each ROUND_MS of the view, which correct members never
 * reach. It must not depend on earlier frames. A hostile member could then use up all rounds, or take one member so far
 * ahead that the others drop its ballots.
 */
const ROUNDS_AT_ONCE = 2 ** 20
const ROUND_MS = 10

/** Whether this member agrees with the suspicions of a proposer. */
type SuspicionCheck = SuspicionReports['verifySuspicions']

/** Checks the control frames of view agreement in one view, and passes them to the agreement. */
export class AgreementFrames {
  readonly #agreement: ViewAgreement
  readonly #view: AgreedView
  readonly #self: number
  readonly #streams: ClosableStreams
  readonly #size: number
  readonly #installedAtMs: number
  #roundMax = ROUNDS_AT_ONCE
  readonly #verifySuspicions: SuspicionCheck

  constructor(
    agreement: ViewAgreement,
    view: AgreedView,
    self: number,
    streams: ClosableStreams,
    installedAtMs: number,
    verifySuspicions: SuspicionCheck,
  ) {
    this.#agreement = agreement
    this.#view = view
    this.#self = self
    this.#streams = streams
    this.#size = streams.topology.size
    this.#installedAtMs = installedAtMs
    this.#verifySuspicions = verifySuspicions
  }

  /** Handles a frame from member `rank`. Returns false if it is malformed. */
  receive(rank: number, body: tutti.Control, nowMs: number): boolean {
    const { prepare, promise, fill, filled, accept, accepted, outbid } = body
    const agreement = this.#agreement
    this.#roundMax = Math.min(ROUND_MAX, ROUNDS_AT_ONCE + (nowMs - this.#installedAtMs) / ROUND_MS)
    if (prepare) return this.#onPrepare(rank, prepare, nowMs)
    if (promise) return this.#onPromise(rank, promise)
    if (fill) return this.#onFill(rank, fill, nowMs)
    if (filled) agreement.onFilled(rank, filled.ballot ?? 0)
    else if (accept) {
      const decision = decodeDecisionOn(this.#view, accept.value)
      if (decision === undefined || !this.#isBallot(accept.ballot, rank)) return false
      agreement.onAccept(accept.ballot, decision, accept.heard ?? [], nowMs)
    } else if (accepted) agreement.onAccepted(rank, accepted.ballot ?? 0)
    else if (outbid) {
      if (!this.#isBallot(outbid.ballot)) return false
      agreement.onOutbid(outbid.ballot, nowMs)
    }
    return true
  }

  #onPrepare(rank: number, { ballot, accused, heard }: tutti.Prepare.$Properties, nowMs: number): boolean {
    const suspects = accused ?? []
    if (!this.#isBallot(ballot, rank) || suspects.some(suspect => suspect >= this.#size)) return false
    const promised = (heard ?? []).filter(each => each < this.#size)
    this.#agreement.onPrepare(ballot, promised, this.#verifySuspicions(suspects, rank, promised, nowMs), nowMs)
    return true
  }

  #onPromise(rank: number, promise: tutti.Promise.$Properties): boolean {
    const { ballot, acceptedBallot, acceptedValue } = promise
    const received = decodeHeld(promise, this.#streams)
    if (!this.#isBallot(ballot, this.#self) || received === undefined) return false
    let accepted: Vote<ViewDecision> | null = null
    if (acceptedValue != null) {
      const value = decodeDecisionOn(this.#view, acceptedValue)
      if (value === undefined || !this.#isBallot(acceptedBallot)) return false
      accepted = { ballot: acceptedBallot, value }
    }
    this.#agreement.onPromise(rank, ballot, received, accepted)
    return true
  }

  #onFill(rank: number, fill: tutti.Fill.$Properties, nowMs: number): boolean {
    const { ballot, cut, heard } = fill
    const standIns = decodeStandIns(fill.standIns ?? [], this.#size)
    if (cut?.length !== this.#size || !this.#isBallot(ballot, rank) || standIns === undefined) return false
    this.#agreement.onFill(ballot, cut.map(serial), standIns, heard ?? [], nowMs)
    return true
  }

  /** Whether `ballot` is possible, and has the rank of its proposer if that is known. */
  #isBallot(ballot: number | null | undefined, proposer?: number): ballot is number {
    if (!Number.isSafeInteger(ballot) || ballot! <= 0) return false
    return roundOf(ballot!) <= this.#roundMax && (proposer === undefined || proposerOf(ballot!) === proposer)
  }
}
