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
import type { AgreedView } from '../../wire/view-codec.js'
import { EarlyMessages } from '../early-messages.js'
import { pack } from '../msgpack/index.js'
import type { GapAnswer, GapBounds, GapQuestion } from './messages.js'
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
}

/** A view of this member. */
interface PastView {
  readonly number: number
  readonly tag: number
  /** Of the last message before it. */
  readonly index: number
  /** Up to here, all members of the view have the same messages. Each side of a partition ends it in its own way. */
  sharedIndex: number
  readonly followsGap: boolean
  readonly isFounder: boolean
}

interface Inquiry {
  readonly question: GapQuestion
  readonly result: PromiseWithResolvers<ReadonlySet<string> | undefined>
  /** The incarnations that have yet to answer. Undefined until they are asked. */
  awaited: Set<string> | undefined
  topics: Set<string> | undefined
  readonly end: () => void
}

const VIEWS_MAX = 256
const ASKED_VIEWS_MAX = 32
const ASKED_MEMBERS_MAX = 16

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
  #lastId = 0

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  before(view: View): MemberGap | undefined {
    return this.#gaps.get(view)
  }

  /** Asks the others which topics of a channel have had plain messages. Resolves to undefined if nobody can tell. */
  topicsIn({ bounds }: MemberGap, channel: number): Promise<ReadonlySet<string> | undefined> {
    const id = ++this.#lastId
    const inquiry: Inquiry = {
      question: ['gap', id, channel, bounds],
      result: Promise.withResolvers(),
      awaited: undefined,
      topics: undefined,
      end: () => {
        this.#inquiries.delete(id)
        this.#context.driver.cancel(inquiry.end)
        inquiry.result.resolve(inquiry.topics)
      },
    }
    this.#inquiries.set(id, inquiry)
    if (this.#context.lifecycle.isClosed) inquiry.end()
    else this.#ask(inquiry)
    return inquiry.result.promise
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
        this.recent.add(event, current.number, !this.#view!.logged)
    } else if (event.type === 'view') this.#onPassed(event)
    else if (event.type === 'merged') this.#merge = event.won && this.#merge !== 'lost' ? 'won' : 'lost'
  }

  onView(): void {
    for (const [from, question] of this.#early.takeAll()) if (this.#context.member(from)) this.#answer(from, question)
    for (const inquiry of this.#inquiries.values())
      if (inquiry.awaited === undefined) this.#ask(inquiry)
      else for (const from of inquiry.awaited) if (!this.#context.member(from)) this.#onReply(inquiry, from, null)
  }

  onQuestion(from: string, question: GapQuestion): void {
    const isEarly = !this.#context.member(from) || this.#views.every(({ tag }) => tag !== question[3].until)
    // A member that has joined after the gap never gets that view, and answers at its next one or not at all.
    if (isEarly) this.#early.add(from, question)
    else this.#answer(from, question)
  }

  onAnswer(from: string, [, id, topics]: GapAnswer): void {
    const inquiry = this.#inquiries.get(id)
    if (inquiry !== undefined) this.#onReply(inquiry, from, topics)
  }

  /** The open questions are asked again in the next stint. */
  abandon(): void {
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
    if (last !== undefined && (followsGap || merge !== undefined)) {
      const isOneHistory =
        merge === undefined && last.origin === agreed.origin && (isHeir || last.staleAt === agreed.staleAt)
      const isLogged = after !== undefined && agreed.logged && isOneHistory
      const range = isLogged ? { after, until: agreed.tokenBase + index } : undefined
      this.#gaps.set(view, { range, bounds: { views: this.#lastViews(), until: agreed.tag, merge } })
    }
    const number = (this.#views.at(-1)?.number ?? 0) + 1
    this.#views.push({ number, tag: agreed.tag, index, sharedIndex: index, followsGap, isFounder: change.isFounder })
    if (this.#views.length > VIEWS_MAX) this.#views.shift()
    this.#view = agreed
    this.#brokenAfter = this.#merge = undefined
  }

  readonly #isSelf = ({ incarnation }: Member): boolean => incarnation === this.#context.engine.self.incarnation

  #lastViews(): GapBounds['views'] {
    const first = this.#views.findLastIndex(({ followsGap }) => followsGap)
    const views = this.#views.slice(Math.max(0, first)).slice(-ASKED_VIEWS_MAX).reverse()
    return views.map(({ tag, sharedIndex }) => [tag, sharedIndex])
  }

  #ask(inquiry: Inquiry): void {
    const { latestView: view, driver } = this.#context
    if (view === null) return
    const others = view.members.filter(member => !this.#isSelf(member)).map(({ incarnation }) => incarnation)
    if (others.length === 0 || !hasFeature(view, GAP_QUESTIONS)) return inquiry.end()
    // The members that have come with a merge are the last ones.
    const hasWon = inquiry.question[3].merge === 'won'
    inquiry.awaited = new Set(hasWon ? others.slice(-ASKED_MEMBERS_MAX) : others.slice(0, ASKED_MEMBERS_MAX))
    driver.after(2 * view.failureTimeoutMs, inquiry.end)
    for (const to of inquiry.awaited) this.#tell(to, inquiry.question)
  }

  #onReply(inquiry: Inquiry, from: string, topics: readonly string[] | null): void {
    if (!inquiry.awaited?.delete(from)) return
    if (topics !== null) inquiry.topics = new Set([...(inquiry.topics ?? []), ...topics])
    // Several groups can give way at once, and each knows only its own messages.
    if (inquiry.awaited.size === 0 || (topics !== null && inquiry.question[3].merge !== 'won')) inquiry.end()
  }

  #answer(to: string, [, id, channel, bounds]: GapQuestion): void {
    const answer: GapAnswer = ['topics', id, this.#topicsDuring(bounds, channel) ?? null]
    this.#tell(to, pack(answer).length > this.#channel.payloadBytesMax ? ['topics', id, null] : answer)
  }

  /** Undefined unless this member was on the other side for the whole absence. */
  #topicsDuring({ views, until, merge }: GapBounds, channel: number): string[] | undefined {
    const end = this.#views.findLastIndex(({ tag }) => tag === until)
    if (end < 0 || this.#views[end].followsGap !== (merge === 'won')) return undefined
    const indexes = new Map(views)
    for (const { number, tag, index, followsGap, isFounder } of this.#views.slice(0, end).reverse()) {
      const after = indexes.get(tag) ?? (isFounder && merge !== undefined ? index : undefined)
      if (after !== undefined)
        return this.recent.between(channel, { view: number, index: after }, this.#views[end].number)
      if (followsGap) break
    }
    return undefined
  }

  #tell(to: string, message: GapQuestion | GapAnswer): void {
    // It fails only if one of the two has dropped out. The asker then takes the answer for unknown, or asks again.
    this.#channel.tell(to, pack(message), CONTROL).catch(NOTHING)
  }
}
