// Every member notes where its own messages have a gap, and can tell another member what that one has missed.
// docs/internals/feed.md has the rules, under "Gaps of plain subscriptions".

import { NOTHING } from '../../base/async.js'
import type { DeliveredEvent, StateEvent } from '../../base/delivery.js'
import type { Member, View, ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { isReservedTag } from '../../wire/channel-tags.js'
import { GAP_QUESTIONS, hasFeature } from '../../wire/features.js'
import type { AgreedView, Peer } from '../../wire/view-codec.js'
import { EarlyMessages } from '../early-messages.js'
import { pack } from '../msgpack/index.js'
import { GapEvidence, type ReaderStart } from './gap-evidence.js'
import type { GapAnswer, GapBounds, GapQuestion, Testimony, TopicTrace } from './messages.js'
import { RecentTopics } from './recent-topics.js'

/** The messages after one token, up to and including another. */
export interface TokenRange {
  readonly after: number
  readonly until: number
}

/** What this member lacks before one of its views. */
export interface MemberGap {
  /** Undefined if no log has the messages. */
  readonly range: TokenRange | undefined
  readonly bounds: GapBounds
  /** The number of that view. */
  readonly view: number
  /** Its members that may know the messages. */
  readonly informants: readonly Peer[]
}

/** A view of this member. */
interface PastView {
  readonly number: number
  readonly tag: number
  readonly lineage: string
  readonly atMs: number
  /** Up to here, all members of the view have the same messages. Each side of a partition ends it in its own way. */
  sharedIndex: number
  readonly followsGap: boolean
  readonly isFounder: boolean
}

interface Inquiry {
  readonly gap: MemberGap
  readonly question: GapQuestion
  readonly evidence: GapEvidence
  /** The incarnations that have yet to answer, with their names. Undefined until they are asked. */
  awaited: Map<string, string> | undefined
  /** The informants that have not answered, by name. One may have become a new incarnation since the gap. */
  readonly unheard: Map<string, Peer>
  readonly end: () => void
}

const VIEWS_MAX = 256
const ASKED_VIEWS_MAX = 32
const ASKED_MEMBERS_MAX = 16

const isClient = ({ role }: Peer): boolean => role === 'non-voter'

export class Gaps {
  readonly recent = new RecentTopics()
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #gaps = new WeakMap<View, MemberGap>()
  readonly #views: PastView[] = []
  readonly #inquiries = new Map<number, Inquiry>()
  readonly #early = new EarlyMessages<GapQuestion>()
  #view: AgreedView | undefined
  #merge: GapBounds['merge']
  /** In a group with logs: the token after which the deliveries have broken off since the last view. */
  #brokenAfter: number | undefined
  /** Since the last view, a lineage may have confirmed messages without this member. */
  #isStale = false
  #lastId = 0

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  before(view: View): MemberGap | undefined {
    return this.#gaps.get(view)
  }

  /** @param isBehind  the reader may yet get messages that this member has delivered already */
  readerStart(isBehind: boolean): ReaderStart {
    const { clock, latestView } = this.#context
    const isApart = (latestView?.members.length ?? 0) <= 1
    const sharedFrom = isBehind ? 0 : (this.#views.at(-1)?.number ?? 0) + Number(isApart)
    return { atMs: clock.now(), timeOfDayMs: clock.timeOfDay(), sharedFrom }
  }

  /** Asks the others which topics of a channel have had plain messages. */
  inquire(gap: MemberGap, channel: number): Promise<GapEvidence> {
    const { bounds, view, informants } = gap
    const id = ++this.#lastId
    const { promise, resolve } = Promise.withResolvers<GapEvidence>()
    const inquiry: Inquiry = {
      gap,
      question: ['gap', id, channel, bounds],
      evidence: new GapEvidence(this.#context.clock, bounds.merge, view),
      awaited: undefined,
      unheard: new Map(informants.map(peer => [peer.name, peer])),
      end: () => {
        this.#inquiries.delete(id)
        this.#context.driver.cancel(inquiry.end)
        // Clients form no group. If their group had servers left, those come with a merge of their own.
        const isHeard = informants.length > 0 && inquiry.unheard.values().every(isClient)
        if (bounds.merge === 'won' && !isHeard) inquiry.evidence.onSideUnheard()
        resolve(inquiry.evidence)
      },
    }
    this.#inquiries.set(id, inquiry)
    if (this.#context.lifecycle.isClosed) inquiry.end()
    else this.#ask(inquiry)
    return promise
  }

  onBroken(lastToken: number): void {
    this.#brokenAfter ??= lastToken
  }

  /** Takes each event that has passed the gate. */
  onEvent(event: DeliveredEvent | StateEvent): void {
    if (event.type === 'messages') {
      const current = this.#views[this.#views.length - 1]
      if (current === undefined) return
      if (event.safe === true && event.index !== undefined) current.sharedIndex = event.index + event.count - 1
      if (event.channel !== 0 && !isReservedTag(event.channel))
        this.recent.add(event, current.number, this.#context.clock.now(), !this.#view!.logged)
    } else if (event.type === 'view') this.#onPassed(event)
    else if (event.type === 'merged') this.#merge = event.won && this.#merge !== 'lost' ? 'won' : 'lost'
  }

  onView(): void {
    for (const [from, question] of this.#early.takeAll()) if (this.#context.member(from)) this.#answer(from, question)
    for (const inquiry of this.#inquiries.values())
      if (inquiry.awaited === undefined) this.#ask(inquiry)
      else for (const from of inquiry.awaited.keys()) if (!this.#context.member(from)) this.#stopAwaiting(inquiry, from)
  }

  onQuestion(from: string, question: GapQuestion): void {
    const isEarly = !this.#context.member(from) || this.#views.every(({ tag }) => tag !== question[3].until)
    // A process that has restarted since the gap never gets that view, and does not answer.
    if (isEarly) this.#early.add(from, question)
    else this.#answer(from, question)
  }

  onAnswer(from: string, [, id, testimony]: GapAnswer): void {
    const inquiry = this.#inquiries.get(id)
    const name = inquiry?.awaited?.get(from)
    if (inquiry === undefined || name === undefined) return
    const shared = this.#views.findLast(({ tag }) => tag === testimony.view)
    inquiry.evidence.add(testimony, topic => shared && this.recent.tallyOf(inquiry.question[2], topic, shared.number))
    inquiry.unheard.delete(name)
    this.#stopAwaiting(inquiry, from)
  }

  /** The open questions are asked again in the next stint. */
  abandon(isStale: boolean): void {
    this.#isStale ||= isStale
    for (const inquiry of this.#inquiries.values()) {
      inquiry.awaited = undefined
      this.#context.driver.cancel(inquiry.end)
    }
  }

  close(): void {
    for (const { end } of this.#inquiries.values()) end()
  }

  #onPassed({ view, agreed, change, index = 0 }: ViewEvent): void {
    const [last, after, merge] = [this.#view, this.#brokenAfter, this.#merge]
    // A member that continues the group by itself defines what the group has. If another side lives, a merge follows.
    const isHeir = merge === undefined && last?.members.some(this.#isSelf) === true
    const followsGap = (change.stayed.length === 0 && !isHeir) || after !== undefined
    const number = (this.#views.at(-1)?.number ?? 0) + 1
    if (last !== undefined && (followsGap || merge !== undefined)) {
      const isOneHistory =
        merge === undefined && last.origin === agreed.origin && (isHeir || last.staleAt === agreed.staleAt)
      const isLogged = after !== undefined && agreed.logged && isOneHistory
      const range = isLogged ? { after, until: agreed.tokenBase + index } : undefined
      const views = this.#views.slice(-ASKED_VIEWS_MAX).map(({ tag, sharedIndex }) => [tag, sharedIndex] as const)
      const isWhole = !this.#isStale && last.lineage !== agreed.lineage
      const bounds = { views: views.reverse(), until: agreed.tag, merge, isWhole }
      this.#gaps.set(view, { range, bounds, view: number, informants: this.#informants(agreed, change.stayed) })
    }
    const [{ tag, lineage }, { isFounder }, atMs] = [agreed, change, this.#context.clock.now()]
    this.#views.push({ number, tag, lineage, atMs, sharedIndex: index, followsGap, isFounder })
    if (this.#views.length > VIEWS_MAX) this.#views.shift()
    this.#view = agreed
    this.#brokenAfter = this.#merge = undefined
    this.#isStale = false
  }

  readonly #isSelf = ({ incarnation }: Pick<Member, 'incarnation'>): boolean =>
    incarnation === this.#context.engine.self.incarnation

  /** The winner of a merge asks those that have come with it. */
  #informants({ members }: AgreedView, stayed: readonly Member[]): Peer[] {
    const own = new Set(this.#merge === 'won' ? stayed.map(({ incarnation }) => incarnation) : [])
    const others = members.filter(peer => !this.#isSelf(peer) && !own.has(peer.incarnation))
    return others.sort((a, b) => Number(isClient(a)) - Number(isClient(b))).slice(0, ASKED_MEMBERS_MAX)
  }

  #ask(inquiry: Inquiry): void {
    const { latestView: view, driver } = this.#context
    if (view === null) return
    const present = view.members.filter(({ name }) => inquiry.unheard.has(name))
    if (present.length === 0 || !hasFeature(view, GAP_QUESTIONS)) return inquiry.end()
    inquiry.awaited = new Map(present.map(({ incarnation, name }) => [incarnation, name]))
    driver.after(2 * view.failureTimeoutMs, inquiry.end)
    for (const to of inquiry.awaited.keys()) this.#tell(to, inquiry.question)
  }

  #stopAwaiting({ gap: { bounds }, evidence, awaited, end }: Inquiry, from: string): void {
    awaited!.delete(from)
    // Where lineages have met, each member may have had messages that the others know nothing of.
    const isOneLineage = bounds.merge === undefined && !bounds.isWhole
    if (awaited!.size === 0 || (isOneLineage && evidence.hasWholeAccount)) end()
  }

  #answer(to: string, [, id, channel, bounds]: GapQuestion): void {
    const testimony = this.#testify(bounds, channel)
    const answer: GapAnswer = ['topics', id, testimony]
    if (pack(answer).length <= this.#channel.payloadBytesMax) return this.#tell(to, answer)
    const ageMs = Math.min(...testimony.traces.map(trace => trace[1]))
    this.#tell(to, ['topics', id, { ...testimony, traces: [[null, ageMs, null]] }])
  }

  /** Tells all since the last shared view, or else all that this member remembers. */
  #testify({ views, until, merge, isWhole }: GapBounds, channel: number): Testimony {
    const end = this.#views.findLastIndex(({ tag }) => tag === until)
    if (end < 0) return { side: '', view: null, traces: [[null, 0, null]] }
    const nowMs = this.#context.clock.now()
    const indexes = new Map(views)
    const shared = this.#views.slice(0, end).findLastIndex(({ tag }) => indexes.has(tag))
    const first = this.#views[Math.max(0, shared)]
    const after = shared < 0 ? { view: 0, index: 0 } : { view: first.number, index: indexes.get(first.tag)! }
    const traces: TopicTrace[] = this.recent.between(channel, after, this.#views[end].number, nowMs)
    // A member that comes to the winner of a merge has had no messages since its last view, and neither has its side.
    const known = this.#views.slice(shared + 1, merge === 'won' ? end : end + 1)
    const isFromFounding = first.isFounder && (merge !== undefined || isWhole)
    const blindUntil = known.findLast(each => (each === first ? !isFromFounding : each.followsGap))
    if (blindUntil !== undefined) traces.push([null, Math.floor(nowMs - blindUntil.atMs), null])
    return { side: this.#views[end - 1]?.lineage ?? '', view: shared < 0 ? null : first.tag, traces }
  }

  #tell(to: string, message: GapQuestion | GapAnswer): void {
    // It fails only if one of the two has dropped out. The asker then takes the answer for unknown, or asks again.
    this.#channel.tell(to, pack(message), CONTROL).catch(NOTHING)
  }
}
