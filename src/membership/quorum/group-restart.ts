import type { Vote } from '../../paxos/acceptor.js'
import { type Ballot, ballotOf, roundOf } from '../../paxos/ballot.js'
import { isQuorum } from '../../paxos/quorum.js'
import type { Endpoint } from '../../types.js'
import { fromHex, toHex } from '../../wire/bytes.js'
import type { ControlBody } from '../../wire/control-codec.js'
import { tutti } from '../../wire/generated/control.js'
import { MEMBERS_MAX } from '../../wire/limits.js'
import type { Profile } from '../../wire/profile.js'
import {
  type AgreedView,
  compareViews,
  compareVotes,
  decodeView,
  encodeView,
  type Peer,
} from '../../wire/view-codec.js'
import { soleTerms } from '../agreement/negotiation.js'
import { votersOf } from './voters.js'

const ANNOUNCE_MS = 100
/** How long the knowledge of another member counts after its last message. */
const FRESH_MS = 1_500
/** How long a quorum waits for the other members, which would otherwise need the messages that they miss from it. */
const GATHER_MS = 1_000
/** How long a ballot may take. */
const BALLOT_MS = 1_500
/** Rounds of others may be ahead of this member's log by this number, and by one more each ROUND_MS. So forged ballots cannot use them up. */
const ROUNDS_AHEAD = 1_000
const ROUND_MS = 10

/** The knowledge of a member that its message log has. */
export interface Memory {
  readonly last: { readonly view: AgreedView } | undefined
  /** Index of the last message. */
  readonly index: number
  /** Incarnations of the member since its last view. */
  readonly lives: ReadonlySet<string>
  /** The highest ballot of a restart that the member has promised. */
  readonly promised: Ballot
  /** Its vote for the newest view. */
  readonly vote: Vote<AgreedView> | null
}

interface Returned {
  readonly incarnation: string
  readonly lives: readonly string[]
  readonly view: AgreedView
  readonly index: number
  readonly promised: Ballot
  readonly vote: Vote<AgreedView> | null
}

interface Heard extends Returned {
  readonly atMs: number
}

export interface RevivalOptions {
  readonly self: Peer
  readonly profile: Profile
  readonly memory: Memory
  readonly random: () => number
  readonly send: (to: Endpoint | null, body: ControlBody) => void
  /** Stores a promise or a vote, and calls `act` when it is on disk. */
  readonly persistVote: (promised: Ballot, vote: Vote<AgreedView> | null, act: () => void) => void
}

/**
 * Continues a group of which no view has a quorum left, from the logs of its members. The member with the most messages founds the next view, and the others join it.
 *
 * It needs the promises of a quorum of the last view in the logs. A later view may have been decided without a trace there, but its voters have stored their votes. So
 * it also needs a quorum of the newest view for which members have voted. If that view is the attempt of another founder, it may not have been decided, and it hides the views
 * before it: their quorums count too. The promises are on disk, and a member that has given one takes no part in the old views any more. So no other
 * group can exist or come into being, and every message that a quorum has on disk is in the log of the founder.
 *
 * test/protocol/recovery/restart-model.ts is a model of these rules, with the schedules that each of them prevents.
 */
export class GroupRestart {
  deadlineMs: number
  readonly #options: RevivalOptions
  /** By incarnation. */
  readonly #heard = new Map<string, Heard>()
  /** The highest plausible round at the time 0. */
  readonly #roundBase: number
  #gatheredAtMs = Number.POSITIVE_INFINITY
  #ballot: Ballot = 0
  #ballotUntilMs = 0
  readonly #promises = new Map<string, Returned>()
  readonly #votes = new Set<string>()
  /** The view that this member proposes. */
  #next: AgreedView | null = null
  /** Until then another group is alive, as far as this member knows. */
  #restUntilMs = 0
  #promised: Ballot
  /** The last ballot of another member that this one has promised in this life. Two members could have the same ballot. */
  #granted: { readonly ballot: Ballot; readonly to: string } | null = null
  #vote: Vote<AgreedView> | null

  constructor(options: RevivalOptions, nowMs: number) {
    this.#options = options
    this.deadlineMs = nowMs
    this.#promised = options.memory.promised
    this.#vote = options.memory.vote
    this.#roundBase = roundOf(highestBallot(this.#self)) + ROUNDS_AHEAD - nowMs / ROUND_MS
  }

  /** Names of the members of the last view that are missing. */
  missing(nowMs: number): string[] {
    const present = this.#present(nowMs)
    const { members } = newest(present).view
    return members.filter(({ voter, incarnation }) => voter && !has(present, incarnation)).map(({ name }) => name)
  }

  /** A group is alive, so this member can join it. */
  groupReceived(nowMs: number): void {
    this.#restUntilMs = nowMs + FRESH_MS
  }

  received(message: tutti.Revive.$Properties, from: Endpoint, nowMs: number): void {
    const sender = returnedOf(message)
    if (sender === undefined || sender.incarnation === this.#options.self.incarnation) return
    if (sender.view.lineage !== this.#self.view.lineage) return
    const ballot = message.ballot ?? 0
    const proposed = decodeView(message.proposed)
    const isPlausible = (each: Ballot) => Number.isInteger(each) && roundOf(each) <= this.#roundBase + nowMs / ROUND_MS
    if (![ballot, highestBallot(sender), proposed?.era ?? 0].every(isPlausible)) return
    if (this.#heard.size >= MEMBERS_MAX && !this.#heard.has(sender.incarnation)) return
    this.#heard.set(sender.incarnation, { ...sender, atMs: nowMs })
    const { Step } = tutti.Revive
    if (message.step === Step.PREPARE) this.#prepare(ballot, sender, from)
    else if (message.step === Step.ACCEPT) this.#accept(ballot, sender, proposed, from)
    else if (ballot !== this.#ballot) return
    else if (message.step === Step.PROMISE) this.#promises.set(sender.incarnation, sender)
    else if (message.step === Step.ACCEPTED) this.#votes.add(sender.incarnation)
  }

  /** Returns the view that this member founds now, or null. */
  due(nowMs: number): AgreedView | null {
    if (nowMs < this.deadlineMs) return null
    this.deadlineMs = nowMs + ANNOUNCE_MS * (0.5 + this.#options.random() / 2 ** 32)
    const founded = this.#advance(nowMs)
    if (founded !== null) return founded
    const { Step } = tutti.Revive
    const isOpen = this.#ballot > 0
    const step = isOpen ? (this.#next === null ? Step.PREPARE : Step.ACCEPT) : Step.STANDING
    this.#options.send(null, this.#message(step, this.#ballot, this.#next))
    return null
  }

  get #self(): Returned {
    const { self, memory } = this.#options
    const { incarnation } = self
    const [promised, vote] = [this.#promised, this.#vote]
    return { incarnation, lives: [...memory.lives], view: memory.last!.view, index: memory.index, promised, vote }
  }

  #present(nowMs: number): Returned[] {
    for (const [incarnation, { atMs }] of this.#heard) if (nowMs - atMs > FRESH_MS) this.#heard.delete(incarnation)
    return [this.#self, ...this.#heard.values()]
  }

  #advance(nowMs: number): AgreedView | null {
    if (this.#ballot > 0) {
      const founded = this.#tally()
      if (founded !== null) return founded
      if (nowMs < this.#ballotUntilMs) return null
      this.#ballot = 0
    }
    const present = this.#present(nowMs)
    if (nowMs < this.#restUntilMs || !isEnough(present) || best(present) !== present[0]) {
      if (!isEnough(present)) this.#gatheredAtMs = Number.POSITIVE_INFINITY
      return null
    }
    this.#gatheredAtMs = Math.min(this.#gatheredAtMs, nowMs)
    const isComplete = this.missing(nowMs).length === 0
    if (isComplete || nowMs - this.#gatheredAtMs >= GATHER_MS) this.#begin(present, nowMs)
    return null
  }

  #begin(present: readonly Returned[], nowMs: number): void {
    const { view, lives } = this.#self
    const rank = view.members.findIndex(({ incarnation }) => lives.includes(incarnation))
    // The view comes from the log of another member, whose transfer was interrupted.
    if (rank < 0) return
    const round = 1 + roundOf(Math.max(...present.map(highestBallot)))
    const ballot = ballotOf(round, rank)
    this.#granted = null
    this.#ballot = ballot
    this.#ballotUntilMs = nowMs + BALLOT_MS
    this.#next = null
    this.#promises.clear()
    this.#votes.clear()
    this.#persistVote(ballot, this.#vote, () => this.#promises.set(this.#self.incarnation, this.#self))
  }

  /** Counts the answers. Returns the view that this member founds, or null. */
  #tally(): AgreedView | null {
    const promised = [...this.#promises.values()]
    const self = this.#self
    if (this.#next === null) {
      if (!this.#promises.has(self.incarnation) || !isEnough(promised)) return null
      // A member with more messages has promised. It begins a ballot itself.
      if (best(promised).incarnation !== self.incarnation) {
        this.#ballot = 0
        return null
      }
      const next = this.#founding(promised)
      this.#next = next
      const ballot = this.#ballot
      if (self.promised > ballot) this.#ballot = 0
      else this.#persistVote(ballot, { ballot, value: next }, () => this.#votes.add(self.incarnation))
      return null
    }
    const voted = promised.filter(({ incarnation }) => this.#votes.has(incarnation))
    if (!this.#votes.has(self.incarnation) || !isEnough(voted, promised)) return null
    // This member has promised a higher ballot meanwhile, so another one may be the founder.
    return self.promised > this.#ballot ? null : this.#next
  }

  #founding(promised: readonly Returned[]): AgreedView {
    const { self, profile, random } = this.#options
    const { view } = this.#self
    const ids = promised.flatMap(({ view, vote }) => [view.id, vote?.value.id ?? 0])
    const { packetBytes } = self
    const founder: Peer = { ...self, voter: true, state: 'held', provider: null }
    const replaced = concerned(promised).map(each => ({ ...each, replaced: [] }))
    const [id, tag] = [Math.max(...ids) + 1, random() || 1]
    return { ...view, id, tag, ...soleTerms(founder, profile, view), packetBytes, era: this.#ballot, replaced }
  }

  #prepare(ballot: Ballot, { incarnation }: Returned, from: Endpoint): void {
    const granted = this.#granted
    const isRepeated = granted !== null && granted.ballot === ballot && granted.to === incarnation
    if (ballot <= this.#promised && !isRepeated) return
    this.#granted = { ballot, to: incarnation }
    this.#ballot = 0
    this.#persistVote(ballot, this.#vote, () => this.#answer(from, tutti.Revive.Step.PROMISE, ballot))
  }

  #accept(ballot: Ballot, { incarnation }: Returned, next: AgreedView | undefined, from: Endpoint): void {
    const granted = this.#granted
    if (next === undefined || granted?.ballot !== ballot || granted.to !== incarnation) return
    this.#persistVote(ballot, { ballot, value: next }, () => this.#answer(from, tutti.Revive.Step.ACCEPTED, ballot))
  }

  #answer(to: Endpoint, step: tutti.Revive.Step, ballot: Ballot): void {
    this.#options.send(to, this.#message(step, ballot, null))
  }

  #persistVote(ballot: Ballot, vote: Vote<AgreedView> | null, act: () => void): void {
    this.#promised = ballot
    this.#vote = vote
    this.#options.persistVote(ballot, vote, act)
  }

  #message(step: tutti.Revive.Step, ballot: Ballot, next: AgreedView | null): ControlBody {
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
      },
    }
  }
}

function returnedOf(message: tutti.Revive.$Properties): Returned | undefined {
  const { incarnation, lives, index, promised, voted, next } = message
  const view = decodeView(message.view)
  if (view === undefined || incarnation?.length !== 8 || !Number.isSafeInteger(index ?? 0)) return undefined
  const value = decodeView(next)
  const vote = value === undefined ? null : { ballot: voted ?? 0, value }
  return {
    incarnation: toHex(incarnation),
    lives: (lives ?? []).map(toHex),
    view,
    index: index ?? 0,
    promised: promised ?? 0,
    vote,
  }
}

const highestBallot = ({ promised, view, vote }: Returned): Ballot => Math.max(promised, view.era, vote?.value.era ?? 0)

const has = (present: readonly Returned[], incarnation: string): boolean =>
  present.some(({ lives }) => lives.includes(incarnation))

/** The members whose logs have the latest view. */
const newest = (present: readonly Returned[]): Returned =>
  present.reduce((a, b) => (compareViews(b.view, a.view) > 0 ? b : a))

/** The member of the latest view with the most messages. */
function best(present: readonly Returned[]): Returned {
  const { view } = newest(present)
  const isMember = ({ lives }: Returned) => view.members.some(({ incarnation }) => lives.includes(incarnation))
  const candidates = present.filter(each => compareViews(each.view, view) === 0 && isMember(each))
  const isBetter = (a: Returned, b: Returned) =>
    a.index === b.index ? a.incarnation < b.incarnation : a.index > b.index
  return candidates.reduce((a, b) => (isBetter(b, a) ? b : a), candidates[0] ?? present[0])
}

/** The views of which a quorum has to agree, as far as these members know. */
function concerned(known: readonly Returned[]): AgreedView[] {
  const { view } = newest(known)
  const isLater = (each: AgreedView) => compareViews(each, view) > 0
  const votes = known.flatMap(({ vote }) => (vote !== null && isLater(vote.value) ? [vote] : []))
  if (votes.length === 0) return [view]
  const { value } = votes.reduce((a, b) => (compareVotes(b, a) > 0 ? b : a))
  return [view, value, ...value.replaced.filter(isLater)]
}

/** Whether these members have all quorums that are needed. @param known  the members whose knowledge counts. Default: `present` */
const isEnough = (present: readonly Returned[], known = present): boolean =>
  known.length > 0 &&
  concerned(known).every(view => isQuorum(votersOf(view), rank => has(present, view.members[rank].incarnation)))
