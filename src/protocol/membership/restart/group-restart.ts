import { invariant } from '../../../base/errors.js'
import type { Endpoint } from '../../../base/types.js'
import { fromHex } from '../../../wire/bytes.js'
import type { ControlBody } from '../../../wire/control-codec.js'
import { tutti } from '../../../wire/generated/control.js'
import { encodeProfile } from '../../../wire/profile.js'
import { holdsSeat } from '../../../wire/seats.js'
import { type AgreedView, decodeView, encodeView, identityOf } from '../../../wire/view-codec.js'
import type { Vote } from '../../paxos/acceptor.js'
import { type Ballot, ballotOf, roundOf } from '../../paxos/ballot.js'
import { choose, RESTARTING } from '../choice.js'
import type { MembershipEffects, MembershipOptions } from '../effects.js'
import { RESTART_RANKS } from '../quorum/seating.js'
import { AnnouncedLogs, announcedLogOf, FRESH_MS } from './announced-logs.js'
import { FounderChoice } from './founder-choice.js'
import type { LoggedKnowledge } from './restart-rules.js'
import {
  type AnnouncedLog,
  best,
  foundingView,
  highestBallot,
  isRestartQuorum,
  missing,
  newest,
} from './restart-rules.js'

const ANNOUNCE_MS = 100
/** How long a quorum waits for the remaining servers, which would otherwise have to catch up afterwards. */
const GATHER_MS = 1_000
/** Replaces GATHER_MS with seats: a majority has every confirmed message, and the group may be waiting. */
const SEATS_GATHER_MS = 30
/** How soon this member answers a seat that has just returned. */
const ANSWER_MS = 5
/** How long a ballot may take. It waits for four syncs in a row, so the time doubles whenever it was too short. */
const BALLOT_MS_MIN = 1_500
const BALLOT_MS_MAX = 24_000
/** How long the server with the best log may take to propose. It may first defer to a group, then wait for others. */
const TURN_MS = FRESH_MS + GATHER_MS + 500
/**
 * A ballot's round may exceed the one in this member's log by ROUNDS_AHEAD, plus one for each ROUND_MS that has passed.
 * Forged ballots therefore cannot exhaust the rounds.
 */
const ROUNDS_AHEAD = 1_000
const ROUND_MS = 10

/** This member's own attempt to found the next view. Promises and votes are by incarnation. */
type Attempt =
  | { readonly is: 'waiting'; readonly ballot: 0 }
  | ({ readonly is: 'preparing' } & Round)
  | ({ readonly is: 'accepting'; readonly next: AgreedView; readonly votes: Set<string> } & Round)
type Round = { readonly ballot: Ballot; readonly untilMs: number; readonly promises: Map<string, AnnouncedLog> }

const WAITING: Attempt = { is: 'waiting', ballot: 0 }
const { Step } = tutti.Revive
const STEPS = { waiting: Step.STANDING, preparing: Step.PREPARE, accepting: Step.ACCEPT }

export interface GroupRestartOptions extends MembershipOptions {
  readonly persisted: LoggedKnowledge
  readonly send: (to: Endpoint | null, body: ControlBody) => void
  readonly persistVote: MembershipEffects['persistVote']
}

/**
 * Continues a group of which no view has a quorum left, from the logs of its members. The member with the most messages
 * founds the next view, and the others join it. With seats, those that have promised are in that view from the start
 * (docs/internals/seats.md).
 *
 * It needs the promises of a quorum of the last view in the logs. A later view may have been decided without a trace
 * there, but its voters have stored their votes. So it also needs a quorum of the newest view for which members have
 * voted. If that view is the attempt of another founder, it may not have been decided, and it hides the views before
 * it: their quorums count too. The promises are on disk, and a member that has given one takes no part in the old views
 * any more. So no other group can exist or come into being, and every message that a quorum has on disk is in the log
 * of the founder.
 *
 * test/protocol/recovery/restart-model.ts is a model of these rules, with the schedules that each of them prevents.
 */
export class GroupRestart {
  deadlineMs: number
  readonly #options: GroupRestartOptions
  readonly #heard = new AnnouncedLogs()
  readonly #founder = new FounderChoice(TURN_MS)
  /** The highest plausible round at the time 0. */
  readonly #roundBase: number
  #gatheredAtMs = Number.POSITIVE_INFINITY
  #attempt = WAITING
  #ballotMs = BALLOT_MS_MIN
  #promised: Ballot
  /**
   * The last ballot of another member that this one has promised in this incarnation. Two members could have the same
   * ballot.
   */
  #granted: { readonly ballot: Ballot; readonly to: string } | null = null
  #lastAnswer: { readonly ballot: Ballot; readonly step: tutti.Revive.Step; isStored: boolean } | undefined
  #vote: Vote<AgreedView> | null
  /** Number of promises and votes that are not on disk yet. */
  #unstored = 0

  constructor(options: GroupRestartOptions, nowMs: number) {
    this.#options = options
    this.deadlineMs = nowMs
    this.#promised = options.persisted.promised
    this.#vote = options.persisted.vote
    this.#roundBase = roundOf(highestBallot(this.#self)) + ROUNDS_AHEAD - nowMs / ROUND_MS
  }

  /** Names of the members or seats that are missing. */
  missing(nowMs: number): string[] {
    return missing(this.#present(nowMs))
  }

  /** Whether enough logs are there for a restart. */
  hasQuorum(nowMs: number): boolean {
    return isRestartQuorum(this.#present(nowMs))
  }

  /** Names of the absent servers that may still hold locks. This member promises nothing until there are none. */
  awaited(nowMs: number): string[] {
    return this.#options.restartDelay.awaited(this.#present(nowMs), nowMs).map(({ name }) => name)
  }

  /**
   * Aborts the restart when a re-formed lineage invites this member. That lineage needs none of the old seats, so
   * promises do not stop it, and the restart would finish before its next beacon.
   */
  onInvite(lineage: string, nowMs: number): void {
    if (lineage === this.#self.view.lineage) return
    this.#options.sightings.note('quorum', nowMs)
    this.#enter(WAITING)
  }

  /**
   * Whether this member must not enter a view with seats, because it has promised a later restart. Its log must not
   * count in both.
   */
  forbids({ seats, era }: AgreedView): boolean {
    return seats !== undefined && era < highestBallot(this.#self)
  }

  /** Whether that view is the result of the ballot that this member has promised last. */
  hasPromised({ era, members }: AgreedView): boolean {
    return this.#granted?.ballot === era && this.#granted.to === members[0].incarnation
  }

  onRevive(message: tutti.Revive.$Properties, from: Endpoint, nowMs: number): void {
    const sender = announcedLogOf(message, from)
    if (sender === undefined || sender.incarnation === this.#options.self.incarnation) return
    if (sender.view.lineage !== this.#self.view.lineage) return
    const ballot = message.ballot ?? 0
    const proposed = decodeView(message.proposed)
    const isPlausible = (each: Ballot) => Number.isInteger(each) && roundOf(each) <= this.#roundBase + nowMs / ROUND_MS
    if (![ballot, highestBallot(sender), proposed?.era ?? 0].every(isPlausible)) return
    const isNew = !this.#heard.has(sender.incarnation)
    if (!this.#heard.add(sender, nowMs)) return
    // It may complete the majority, and has yet to hear of this member.
    if (isNew && holdsSeat(this.#self.view, sender)) this.deadlineMs = Math.min(this.deadlineMs, nowMs + ANSWER_MS)
    if ((message.step ?? Step.STANDING) !== Step.STANDING) this.#founder.onActive(sender.incarnation)
    if (this.awaited(nowMs).length > 0) return
    const attempt = this.#attempt
    if (message.step === Step.PREPARE) this.#onPrepare(ballot, sender, from)
    else if (message.step === Step.ACCEPT) this.#onAccept(ballot, sender, proposed, from)
    else if (attempt.is === 'waiting' || ballot !== attempt.ballot) return
    else if (message.step === Step.PROMISE) attempt.promises.set(sender.incarnation, sender)
    else if (message.step === Step.ACCEPTED && attempt.is === 'accepting') attempt.votes.add(sender.incarnation)
  }

  /** Returns the view that this member founds now, or null. */
  pollRestart(nowMs: number): AgreedView | null {
    const isDue = nowMs >= this.deadlineMs
    if (isDue) this.deadlineMs = this.#nextAnnouncementMs(nowMs)
    else if (this.#attempt.is === 'waiting') return null
    const before = this.#attempt.is
    const founded = this.#advance(nowMs)
    if (founded !== null) return founded
    const { is, ballot } = this.#attempt
    const next = this.#attempt.is === 'accepting' ? this.#attempt.next : null
    if (isDue || is !== before) this.#options.send(null, this.#message(STEPS[is], ballot, next))
    return null
  }

  /** Announcements carry whole views. On a slow link they would crowd out the group that admits this member. */
  #nextAnnouncementMs(nowMs: number): number {
    const atMs = nowMs + ANNOUNCE_MS * (0.5 + this.#options.random() / 2 ** 32)
    // Without seats, this member also defers to a group that has lost its quorum, and needs to hear of the log.
    if (this.#attempt.is !== 'waiting' || this.#self.view.seats === undefined) return atMs
    return Math.max(atMs, this.#options.sightings.untilMs('quorum'))
  }

  get #self(): AnnouncedLog {
    const { self, persisted, profile } = this.#options
    const { incarnation } = self
    const [promised, vote] = [this.#promised, this.#vote]
    const log = { lives: [...persisted.lives], view: persisted.last!.view, index: persisted.index, promised, vote }
    return { incarnation, ...log, seat: profile.seat, peer: self, profile }
  }

  #present(nowMs: number): AnnouncedLog[] {
    return [this.#self, ...this.#heard.present(nowMs)]
  }

  #advance(nowMs: number): AgreedView | null {
    const attempt = this.#attempt
    if (attempt.is !== 'waiting') {
      if (attempt.is === 'preparing') this.#propose(attempt)
      else if (this.#isChosen(attempt, attempt.votes)) return attempt.next
      if (nowMs < attempt.untilMs) return null
      this.#enter(WAITING)
      this.#ballotMs = Math.min(2 * this.#ballotMs, BALLOT_MS_MAX)
    }
    const present = this.#present(nowMs)
    const hasQuorum = isRestartQuorum(present)
    if (!hasQuorum) {
      this.#gatheredAtMs = Number.POSITIVE_INFINITY
      this.#ballotMs = BALLOT_MS_MIN
    }
    const [hasSeats, isPledged] = [this.#self.view.seats !== undefined, this.awaited(nowMs).length > 0]
    if (choose(RESTARTING, { hasSeats, hasQuorum, isPledged }, this.#options.sightings, nowMs).act === 'wait') {
      this.#founder.reset()
      return null
    }
    if (this.#founder.among(present, nowMs) !== present[0]) return null
    this.#gatheredAtMs = Math.min(this.#gatheredAtMs, nowMs)
    const isComplete = this.missing(nowMs).length === 0
    const gatherMs = newest(present).seats === undefined ? GATHER_MS : SEATS_GATHER_MS
    if (isComplete || nowMs >= this.#gatheredAtMs + gatherMs) this.#begin(present, nowMs)
    else if (gatherMs < ANNOUNCE_MS) this.deadlineMs = this.#gatheredAtMs + gatherMs
    return null
  }

  #begin(present: readonly AnnouncedLog[], nowMs: number): void {
    // The disk may hang, and each new ballot would keep the others from passing over this member.
    if (this.#unstored > 0) return
    const { view, lives } = this.#self
    const ownRank = view.members.findIndex(({ incarnation }) => lives.includes(incarnation))
    const rank = view.seats === undefined ? ownRank : this.#options.random() % RESTART_RANKS
    // The view comes from the log of another member, whose transfer was interrupted.
    if (rank < 0) return
    const round = 1 + roundOf(Math.max(...present.map(highestBallot)))
    const ballot = ballotOf(round, rank)
    this.#granted = null
    const promises = new Map<string, AnnouncedLog>()
    this.#enter({ is: 'preparing', ballot, untilMs: nowMs + this.#ballotMs, promises })
    this.#persistVote(ballot, this.#vote, () => promises.set(this.#self.incarnation, this.#self))
  }

  #enter(attempt: Attempt): void {
    const before = { waiting: this.#attempt.is, preparing: 'waiting', accepting: 'preparing' }[attempt.is]
    invariant(this.#attempt.is === before, 'a restart prepares before it proposes')
    this.#attempt = attempt
  }

  #propose({ ballot, untilMs, promises }: Round): void {
    const [self, promised] = [this.#self, [...promises.values()]]
    if (!promises.has(self.incarnation) || !isRestartQuorum(promised)) return
    // A member with more messages has promised. It begins a ballot itself.
    if (best(promised).incarnation !== self.incarnation) return this.#enter(WAITING)
    const next = foundingView(self, promised, ballot, this.#options.random() || 1, this.#options.tokens.base)
    const votes = new Set<string>()
    this.#enter({ is: 'accepting', ballot, untilMs, promises, next, votes })
    this.#persistVote(ballot, { ballot, value: next }, () => votes.add(self.incarnation))
  }

  #isChosen({ promises }: Round, votes: ReadonlySet<string>): boolean {
    const promised = [...promises.values()]
    const voted = promised.filter(({ incarnation }) => votes.has(incarnation))
    return votes.has(this.#self.incarnation) && isRestartQuorum(voted, promised)
  }

  #onPrepare(ballot: Ballot, { incarnation }: AnnouncedLog, from: Endpoint): void {
    const granted = this.#granted
    const isRepeated = granted !== null && granted.ballot === ballot && granted.to === incarnation
    if (ballot <= highestBallot(this.#self) && !isRepeated) return
    this.#granted = { ballot, to: incarnation }
    this.#enter(WAITING)
    this.#storeAndAnswer(from, Step.PROMISE, ballot, this.#vote)
  }

  #onAccept(ballot: Ballot, { incarnation }: AnnouncedLog, next: AgreedView | undefined, from: Endpoint): void {
    const granted = this.#granted
    if (next === undefined || granted?.ballot !== ballot || granted.to !== incarnation) return
    this.#storeAndAnswer(from, Step.ACCEPTED, ballot, { ballot, value: next })
  }

  /** Answers once the promise or the vote is on disk. A slow disk would fall behind if each repetition were stored. */
  #storeAndAnswer(to: Endpoint, step: tutti.Revive.Step, ballot: Ballot, vote: Vote<AgreedView> | null): void {
    if (this.#lastAnswer?.ballot === ballot && this.#lastAnswer.step === step) {
      if (this.#lastAnswer.isStored) this.#answer(to, step, ballot)
      return
    }
    const answer = { ballot, step, isStored: false }
    this.#lastAnswer = answer
    this.#persistVote(ballot, vote, () => {
      answer.isStored = true
      this.#answer(to, step, ballot)
    })
  }

  #answer(to: Endpoint, step: tutti.Revive.Step, ballot: Ballot): void {
    const { revive } = this.#message(step, ballot, null)
    this.#options.send(to, {
      revive: this.#options.hasPeers ? { ...revive, address: to.address, port: to.port } : revive,
    })
  }

  #persistVote(ballot: Ballot, vote: Vote<AgreedView> | null, act: () => void): void {
    const isOwn = ballot === this.#attempt.ballot
    invariant(isOwn || this.#attempt.is === 'waiting', 'a promise to another founder ends the own attempt')
    this.#promised = ballot
    this.#vote = vote
    this.#unstored++
    this.#options.persistVote(ballot, vote, () => {
      this.#unstored--
      act()
    })
  }

  #message(step: tutti.Revive.Step, ballot: Ballot, next: AgreedView | null): { revive: tutti.Revive.$Properties } {
    const { incarnation, lives, view, index, promised, vote } = this.#self
    return {
      revive: {
        step,
        ballot,
        incarnation: fromHex(incarnation),
        lives: lives.map(fromHex),
        view: encodeView(view),
        index,
        promised,
        voted: vote?.ballot ?? 0,
        next: vote === null ? undefined : encodeView(vote.value),
        proposed: next === null ? undefined : encodeView(next),
        member: identityOf(this.#options.self),
        profile: encodeProfile(this.#options.profile),
      },
    }
  }
}
