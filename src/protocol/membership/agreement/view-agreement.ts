import type { ControlBody } from '../../../wire/control-codec.js'
import type { tutti } from '../../../wire/generated/control.js'
import { distance, later } from '../../../wire/seqno.js'
import { type AgreedView, encodeDecision, type ViewDecision } from '../../../wire/view-codec.js'
import { Acceptor, type Vote } from '../../paxos/acceptor.js'
import { type Ballot, ballotOf, proposerOf, roundOf } from '../../paxos/ballot.js'
import { Proposer } from '../../paxos/proposer.js'
import type { Electorate } from '../../paxos/quorum.js'
import type { ClosableStreams, MembershipCounters } from '../effects.js'
import { electorateOf } from '../quorum/voters.js'
import { ResendTimer } from '../resend-timer.js'
import { encodeHeld } from './held-packets.js'
import { chooseStandIns, encodeStandIns, type StandIns } from './stand-ins.js'

const RESEND_MS_MIN = 15
const RESEND_MS_MAX = 150
/**
 * How long a member waits for progress of another proposer before it begins its own ballot. The time doubles with each
 * failed ballot.
 */
const TAKEOVER_MS = 1_000
const TAKEOVER_MS_MAX = 16_000
/** Each member waits this much longer than the next senior one. */
const STAGGER_MS = 250
/**
 * The most members to which one repetition goes by unicast. If more are late, the cause is load rather than their
 * paths.
 */
const UNICASTS_MAX = 64

/** The parts of its parent that view agreement uses. Ranks are those of the closing view. */
export interface AgreementEffects {
  /** Accompanies each promise. */
  profile(): tutti.Profile.$Properties
  /** Sends to one member, or to all (null). */
  send(to: number | null, body: ControlBody): void
  /** Reports a member that is slow to answer. It may have failed together with the members that watch it. */
  onOverdue(rank: number, nowMs: number): void
  /** The decision to propose if the members in `staying` continue, and packets up to `cut` count. */
  plan(staying: readonly number[], cut: readonly number[], nowMs: number): ViewDecision
  onDecided(decision: ViewDecision, nowMs: number): void
  /** Stores a vote, and calls `act` when it is on disk; see `MembershipEffects`. */
  persistVote(promised: Ballot, vote: Vote<AgreedView | null>, act: () => void): void
}

/** A ballot that this member proposes. */
interface OwnBallot {
  readonly proposer: Proposer<ViewDecision>
  /** The voters that decide in place of a dead quorum (quorum-loss.ts); undefined in an ordinary ballot. */
  readonly survivors: Electorate | undefined
  /** By rank: the packets that a member holds, as it has promised. */
  readonly digests: Map<number, readonly number[]>
  phase: 'prepare' | 'fill' | 'accept'
  cut: readonly number[]
  standIns: StandIns
  /** Ranks of the members that continue, as far as this ballot knows. */
  staying: readonly number[]
  /** Ranks of the members that may still miss packets up to the cut. */
  lacking: Set<number>
  /** Ranks of the members that have answered anything. */
  readonly heard: Set<number>
  readonly timer: ResendTimer
}

/**
 * Agrees on the successor of one view: single-decree Paxos among its voters, with a fill between the phases.
 * docs/internals/view-agreement.md has the steps and their reasons.
 *
 *      proposer                              every member
 *      Prepare  ──────────────────────────▶  wedges: stops sending, delivering and reporting
 *               ◀──────────────────────────  Promise: the packets that it holds, the decision that it accepted before
 *      computes the cut
 *      Fill     ──────────────────────────▶  fetches the packets that it misses
 *               ◀──────────────────────────  Filled
 *      Accept   ──────────────────────────▶  (voters only)
 *               ◀──────────────────────────  Accepted
 *      Decide   ──────────────────────────▶  delivers up to the cut, installs the next view
 *
 * Invariant: every member of a decided view holds all packets up to its cut.
 */
export class ViewAgreement {
  /** The decision, once this member knows it as the proposer. */
  chosen: ViewDecision | null = null
  /** When this member begins its own ballot, if the promised one has made no progress until then. */
  takeoverAtMs = Number.POSITIVE_INFINITY
  /** Ranks of the members in whose ballots this one has promised or voted. */
  readonly proposers = new Set<number>()
  readonly #view: AgreedView
  readonly #self: number
  readonly #electorate: Electorate
  readonly #streams: ClosableStreams
  readonly #counters: MembershipCounters
  readonly #effects: AgreementEffects
  readonly #acceptor = new Acceptor<ViewDecision>()
  #own: OwnBallot | null = null
  /** The highest round that this member knows. */
  round = 0
  /** The last ballot for which this member has given up its own. */
  #outbidBy: Ballot = 0
  /** Number of ballots that failed, as far as this member knows. */
  #failures = 0
  /** The last fill request that this member has not answered. */
  #filling: { readonly ballot: Ballot; readonly cut: readonly number[] } | null = null

  constructor(
    view: AgreedView,
    self: number,
    streams: ClosableStreams,
    counters: MembershipCounters,
    effects: AgreementEffects,
  ) {
    this.#view = view
    this.#self = self
    this.#electorate = electorateOf(view)
    this.#streams = streams
    this.#counters = counters
    this.#effects = effects
  }

  /** This member has promised or voted, so the view must close. */
  get isClosing(): boolean {
    return this.#acceptor.promised > 0
  }

  /** The decision for which this member has voted last. */
  get vote(): ViewDecision | undefined {
    return this.#acceptor.accepted?.value
  }

  get isProposing(): boolean {
    return this.#own !== null
  }

  get isProposingToSurvivors(): boolean {
    return this.#own?.survivors !== undefined
  }

  isProposingTo(survivors: readonly number[]): boolean {
    return this.#own?.survivors?.acceptors.join() === survivors.join()
  }

  /** Rank of the proposer of the last promised ballot. */
  get proposer(): number {
    return proposerOf(this.#acceptor.promised)
  }

  /**
   * Whether this member waits for the ballot of an excluded one. It may know that ballot only from others, if its link
   * to the proposer is broken. Then only the senior of the two goes on, or they could outbid each other without end.
   */
  awaitsExcluded(excluded: ReadonlySet<number>): boolean {
    if (this.#outbidBy <= this.#acceptor.promised) return excluded.has(this.proposer)
    const rival = proposerOf(this.#outbidBy)
    return rival > this.#self && excluded.has(rival)
  }

  get deadlineMs(): number {
    return this.chosen === null && this.#own !== null ? this.#own.timer.atMs : Number.POSITIVE_INFINITY
  }

  /**
   * Ranks of the members for which this one waits: those that have not answered its ballot, or the proposer of another
   * one.
   */
  waiting(excluded: ReadonlySet<number>): number[] {
    if (this.chosen !== null || !this.isClosing) return []
    const ranks = this.#own === null ? [this.proposer] : this.#unanswered(this.#own)
    return ranks.filter(rank => rank !== this.#self && !excluded.has(rank))
  }

  /** Begins a ballot above all that this member knows. */
  begin(nowMs: number, survivors?: Electorate): void {
    if (this.#own !== null) this.#failures++
    this.round++
    const ballot = ballotOf(this.round, this.#self)
    this.#own = {
      proposer: new Proposer(ballot, survivors ?? this.#electorate),
      survivors,
      digests: new Map(),
      phase: 'prepare',
      cut: [],
      standIns: new Map(),
      staying: [],
      lacking: new Set(),
      heard: new Set(),
      timer: new ResendTimer(nowMs, RESEND_MS_MIN, RESEND_MS_MAX),
    }
    this.#promise(ballot)
  }

  /** Gives up this member's ballot. */
  withdraw(nowMs: number): void {
    this.#own = null
    this.#onProgress(true, nowMs)
  }

  /** Restarts the takeover timer after a pause of this process, because the proposer's frames may be unread. */
  onPause(nowMs: number): void {
    if (this.isClosing) this.#onProgress(true, nowMs)
  }

  /**
   * @param excluded  members that the next view will not have
   * @param mayCut  false during the grace period after a lost quorum has returned, when more members may return
   */
  tick(nowMs: number, excluded: ReadonlySet<number>, mayCut: boolean): void {
    if (this.chosen !== null) return
    this.#answerFill()
    const own = this.#own
    if (own === null) return
    this.#advance(own, nowMs, excluded, mayCut)
    if (this.#own !== null && this.chosen === null) this.#resend(this.#own, nowMs, excluded)
  }

  /** Phase 1a. @param isShared  whether this member agrees with the proposer's suspicions */
  onPrepare(ballot: Ballot, heard: readonly number[], isShared: boolean, nowMs: number): void {
    if (!this.#admitBallot(ballot) || !isShared) return
    const isNew = ballot !== this.#acceptor.promised
    if (isNew && this.isClosing) {
      this.#failures++
      this.#counters.ballotsOutbid++
    }
    this.#own = null
    // Repeated promises of all followers would crowd out the missing ones.
    if (isNew || !this.#streams.topology.isFollower(this.#self) || !heard.includes(this.#self)) this.#promise(ballot)
    this.#onProgress(isNew || heard.includes(this.#self), nowMs)
  }

  /** Phase 1b. */
  onPromise(rank: number, ballot: Ballot, received: readonly number[], accepted: Vote<ViewDecision> | null): void {
    const own = this.#own
    if (own === null || own.proposer.ballot !== ballot || received.length !== this.#view.members.length) return
    own.heard.add(rank)
    if (own.phase !== 'prepare') return
    own.digests.set(rank, received)
    // Only survivors have proposed so far. Each abandons its ballot with this promise, so nobody will learn of an
    // earlier choice.
    own.proposer.onPromise(rank, own.survivors ? null : accepted)
  }

  onFill(ballot: Ballot, cut: readonly number[], standIns: StandIns, heard: readonly number[], nowMs: number): void {
    if (!this.#admitBallot(ballot) || ballot !== this.#acceptor.promised) return
    this.#fetch(ballot, cut, standIns)
    this.#onProgress(heard.includes(this.#self), nowMs)
  }

  onFilled(rank: number, ballot: Ballot): void {
    const own = this.#own
    if (own === null || own.proposer.ballot !== ballot) return
    own.lacking.delete(rank)
    own.heard.add(rank)
  }

  /** Phase 2a. */
  onAccept(ballot: Ballot, decision: ViewDecision, heard: readonly number[], nowMs: number): void {
    if (!this.#admitBallot(ballot)) return
    // A member whose vote may count must send no more reports (C1 in docs/internals/schedules.md), even if it has not
    // promised before.
    this.#streams.wedge()
    this.#own = null
    this.#vote(ballot, decision)
    this.#onProgress(heard.includes(this.#self), nowMs)
  }

  /** Phase 2b. */
  onAccepted(rank: number, ballot: Ballot): void {
    const own = this.#own
    if (own === null || own.proposer.ballot !== ballot) return
    own.heard.add(rank)
    own.proposer.onAccepted(rank)
  }

  /** Another member has promised a higher ballot. This member's own one has failed, and it waits for the other. */
  onOutbid(ballot: Ballot, nowMs: number): void {
    // A member without a ballot of its own needs no higher round. A forged frame could use up all rounds.
    if (this.#own === null || this.#own.proposer.ballot >= ballot) return
    this.round = Math.max(this.round, roundOf(ballot))
    this.#outbidBy = ballot
    this.#own = null
    this.#failures++
    this.#onProgress(true, nowMs)
  }

  /** Notes the ballot's round. Returns whether it is at least the promised ballot, or else tells its proposer. */
  #admitBallot(ballot: Ballot): boolean {
    this.round = Math.max(this.round, roundOf(ballot))
    if (this.chosen !== null || proposerOf(ballot) === this.#self) return false
    if (ballot >= this.#acceptor.promised) return true
    this.#effects.send(proposerOf(ballot), { outbid: { ballot: this.#acceptor.promised } })
    return false
  }

  // A member answers its own ballots as it answers those of others, and counts the answer where those of others are
  // counted. So each promise, fill and vote takes a single path, on which it is stored before it counts.

  #promise(ballot: Ballot): void {
    this.#acceptor.prepare(ballot)
    this.proposers.add(proposerOf(ballot))
    const received = [...this.#streams.wedge()]
    const { accepted } = this.#acceptor
    const proposer = proposerOf(ballot)
    if (proposer === this.#self) return this.onPromise(proposer, ballot, received, accepted)
    const acceptedValue = accepted === null ? undefined : encodeDecision(accepted.value)
    this.#effects.send(proposer, {
      promise: {
        ballot,
        ...encodeHeld(received, this.#streams),
        acceptedBallot: accepted?.ballot,
        acceptedValue,
        profile: this.#effects.profile(),
      },
    })
  }

  #fetch(ballot: Ballot, cut: readonly number[], standIns: StandIns): void {
    this.#filling = { ballot, cut }
    this.#streams.fill(cut, standIns)
    this.#answerFill()
  }

  /** Answers the last fill request once this member holds every packet up to its cut. */
  #answerFill(): void {
    if (this.#filling === null || !this.#streams.isFilled(this.#filling.cut)) return
    const { ballot } = this.#filling
    this.#filling = null
    const proposer = proposerOf(ballot)
    if (proposer === this.#self) this.onFilled(proposer, ballot)
    else this.#effects.send(proposer, { filled: { ballot } })
  }

  #vote(ballot: Ballot, decision: ViewDecision): void {
    this.#acceptor.accept(ballot, decision)
    this.proposers.add(proposerOf(ballot))
    const proposer = proposerOf(ballot)
    this.#effects.persistVote(0, { ballot, value: decision.next }, () => {
      // A later promise has not waited for the disk. It has reported this vote, and must remain the last answer.
      if (ballot < this.#acceptor.promised) return
      if (proposer === this.#self) this.onAccepted(proposer, ballot)
      else this.#effects.send(proposer, { accepted: { ballot } })
    })
  }

  #unanswered({ phase, digests, lacking, proposer }: OwnBallot): readonly number[] {
    if (phase === 'fill') return [...lacking]
    if (phase === 'accept') return this.#electorate.acceptors.filter(rank => !proposer.hasVoted(rank))
    return [...this.#view.members.keys()].filter(rank => !digests.has(rank))
  }

  /** Postpones this member's takeover of the ballot. @param isHeard  the proposer has received its last answer */
  #onProgress(isHeard: boolean, nowMs: number): void {
    if (!isHeard && this.takeoverAtMs !== Number.POSITIVE_INFINITY) return
    const timeoutMs = Math.min(TAKEOVER_MS * 2 ** this.#failures, TAKEOVER_MS_MAX)
    this.takeoverAtMs = nowMs + timeoutMs + STAGGER_MS * this.#self
  }

  #advance(own: OwnBallot, nowMs: number, excluded: ReadonlySet<number>, mayCut: boolean): void {
    const { proposer } = own
    if (own.phase === 'prepare') {
      if (!mayCut || !proposer.isPromised || this.waiting(excluded).length > 0) return
      // A proposer that has lost its quorum since the promises would propose a view of itself alone, and the others
      // would vote for it (C13 in docs/internals/schedules.md).
      if (!(own.survivors ?? this.#electorate).isQuorum(rank => own.digests.has(rank) && !excluded.has(rank))) return
      const { bound } = proposer
      // A decision that may have been chosen is proposed unchanged. Its members are filled, and the next view excludes
      // the dead ones (C3 in docs/internals/schedules.md).
      if (bound !== null) {
        this.#counters.valuesReproposed++
        this.#propose(own, bound, nowMs)
      } else this.#cut(own, nowMs, excluded)
    }
    if (own.phase === 'fill') {
      if (own.staying.some(rank => excluded.has(rank))) return this.begin(nowMs, own.survivors)
      if (own.lacking.size > 0) return
      this.#propose(own, this.#effects.plan(own.staying, own.cut, nowMs), nowMs)
    }
    if (proposer.isChosen) {
      this.chosen = proposer.proposed
      this.#effects.onDecided(this.chosen!, nowMs)
    }
  }

  /**
   * Computes the cut: per sender, the last packet that any staying member holds, because that member may have delivered
   * it.
   */
  #cut(own: OwnBallot, nowMs: number, excluded: ReadonlySet<number>): void {
    own.staying = [...own.digests.keys()].filter(rank => !excluded.has(rank)).sort((a, b) => a - b)
    // Packets that only an excluded member holds do not count: 1. It promises. 2. It crashes. 3. The last promise
    // arrives. No member could supply these packets, and none of the others would be missing: the fill would wait
    // forever.
    const digests = own.staying.map(rank => own.digests.get(rank)!)
    // This member holds every stable packet, which promises may leave out (held-packets.ts). If it crashes, so does the
    // ballot.
    const cut = [...own.digests.get(this.#self)!]
    for (const received of digests)
      for (let rank = 0; rank < cut.length; rank++) cut[rank] = later(cut[rank], received[rank])
    own.cut = cut
    const lacks = (rank: number) => own.digests.get(rank)!.some((held, origin) => distance(own.cut[origin], held) > 0)
    own.lacking = new Set(own.staying.filter(lacks))
    own.phase = 'fill'
    if (own.lacking.size === 0) return
    this.#counters.fills++
    own.timer.restart(nowMs)
    own.standIns = chooseStandIns(cut, own.digests, own.staying, this.#self)
    this.#fetch(own.proposer.ballot, cut, own.standIns)
  }

  #propose(own: OwnBallot, decision: ViewDecision, nowMs: number): void {
    own.phase = 'accept'
    own.proposer.propose(decision)
    own.timer.restart(nowMs)
    this.#vote(own.proposer.ballot, decision)
  }

  #resend(own: OwnBallot, nowMs: number, excluded: ReadonlySet<number>): void {
    if (!own.timer.pollSend(nowMs, this.#streams.roundTrip.typicalMs)) return
    const { ballot, proposed } = own.proposer
    const heard = [...own.heard]
    let body: ControlBody
    if (own.phase === 'prepare') body = { prepare: { ballot, accused: [...excluded], heard } }
    else if (own.phase === 'fill')
      body = { fill: { ballot, cut: [...own.cut], heard, standIns: encodeStandIns(own.standIns) } }
    else body = { accept: { ballot, value: encodeDecision(proposed!), heard } }
    // Followers need the next view, which is large, only once it is decided.
    const isForVoters = own.phase === 'accept' && this.#streams.topology.hasFollowers
    if (!isForVoters) this.#effects.send(null, body)
    // Multicast may not reach a member that unicast would reach.
    const isOverdue = own.timer.intervalMs > 4 * RESEND_MS_MIN
    const waiting = isForVoters || isOverdue ? this.waiting(excluded) : []
    if (isOverdue) for (const rank of waiting) this.#effects.onOverdue(rank, nowMs)
    for (const rank of isForVoters ? waiting : waiting.slice(0, UNICASTS_MAX)) this.#effects.send(rank, body)
  }
}
