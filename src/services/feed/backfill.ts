// A server that lacks a part of its retention fetches it from the others, newest first:
//
//   fetching ──► whole      the history has reached the first message or a limit, or no server has more
//       └──────► waiting    no present server has more, but an absent one may
//
// docs/internals/feed.md has the rules.

import type { Cause, Excerpt, IsReadable, KeepLimits, LogArchive, Position } from '../../base/archive.js'
import type { HistoryState, ViewEvent } from '../../base/types.js'
import { decodeExcerpt, endOf } from '../../log/archive/excerpt.js'
import { isSamePosition } from '../../log/archive/span.js'
import { isDamage } from '../../log/disk.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { BACKFILL, hasFeature } from '../../wire/features.js'
import { isServed } from '../../wire/served.js'
import { pack } from '../msgpack/index.js'
import type { FeedAnswer, FeedMessage, Reach } from './messages.js'
import { keepsMore, OtherServers } from './other-servers.js'
import { isSelectable } from './readable.js'
import { type FeedRequests, RETRY_MS } from './requests.js'

/** The longest pause after a failure of the disk. */
const RETRY_MS_MAX = 60_000

/** Makes the history of this member's log as long as those of the others. */
export class Backfill {
  readonly others = new OtherServers()
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #requests: FeedRequests
  #limits: KeepLimits = { keepMs: 0, bytesMax: 0 }
  /** Where the history began when no present server had more. */
  #stuckAt: number | undefined
  /** The stint in which it fetches, and whether another pass must follow. */
  #run: { readonly stint: AbortSignal; isOutdated: boolean } | undefined
  #retryMs = RETRY_MS
  #wasEnabled = false

  constructor(channel: ServiceChannel, context: MemberContext, requests: FeedRequests) {
    this.#channel = channel
    this.#context = context
    this.#requests = requests
  }

  /** Beside the previous release, there is nothing that it could wait for. */
  get state(): HistoryState {
    const { journal, latestView } = this.#context
    if (latestView !== null && !this.isEnabled) return 'whole'
    const { index, cause } = this.#archive?.extent ?? {}
    if (journal?.isIncomplete || index === undefined) return 'fetching'
    if (index === 0 || cause !== undefined) return 'whole'
    return index === this.#stuckAt ? 'waiting' : 'fetching'
  }

  get isEnabled(): boolean {
    const { latestView } = this.#context
    return latestView !== null && hasFeature(latestView, BACKFILL) && this.#archive !== undefined
  }

  /** Whether another present server has all that this one must keep. */
  get isDispensable(): boolean {
    const earliest = this.#archive!.extent?.earliest ?? 0
    const keepsAsMuch = (reach: Reach): boolean =>
      (reach.cause === 'age' || reach.cause === 'size') && !keepsMore(this.#limits, reach, reach.cause)
    const reaches = this.others.present.flatMap(server => this.others.reachOf(server) ?? [])
    return reaches.some(reach => reach.state === 'whole' && (reach.index <= earliest || keepsAsMuch(reach)))
  }

  /**
   * A server that reads the messages of `group.send` replays its gap, and so needs all records of it. So does every
   * server of the previous release.
   */
  readonly isReadable: IsReadable = messages => {
    const { latestView, journal, options } = this.#context
    const { replacedIndex, applicationIndex } = journal!.persisted
    const mayReplay = options.state !== undefined || replacedIndex > 0 || applicationIndex > 0
    return !this.isEnabled || (mayReplay && !isServed(latestView!)) || isSelectable(messages)
  }

  /** The answer to a request that this log cannot serve. @param index  where the history began when it was read */
  lacking(index: number): FeedAnswer {
    const reach = this.#reach
    return reach.index < index ? ['later'] : ['lacking', reach, this.others.awaitedBy(reach)]
  }

  onView({ agreed, index = 0, change }: ViewEvent): void {
    if (this.#archive === undefined) return
    const hasChanged = this.others.onView(agreed, index, this.#context.engine.self.incarnation)
    const isNew = change.stayed.length === 0 || !this.#wasEnabled
    this.#wasEnabled = this.isEnabled
    if (hasChanged) this.#stuckAt = undefined
    if (hasChanged || isNew) this.#begin()
  }

  onAnnounced(from: string, reach: Reach): void {
    const before = this.others.present.find(({ incarnation }) => incarnation === from)
    const isNews = before === undefined || this.others.reachOf(before)?.state !== reach.state
    this.others.onAnnounced(from, reach)
    if (isNews && (this.state === 'waiting' || reach.index < this.#reach.index)) this.#begin()
  }

  /** The history may lack something now. A disk that keeps failing must not keep the others busy. */
  onShortened(): void {
    this.#context.driver.schedule(this.#retryMs, this.#retry)
  }

  get #archive(): LogArchive | undefined {
    return this.#context.journal?.port.archive
  }

  get #reach(): Reach {
    const { index = 0, cause } = this.#archive!.extent ?? {}
    return { index, state: this.state, ...(cause && { cause }), ...this.#limits }
  }

  readonly #retry = (): void => {
    this.#retryMs = Math.min(RETRY_MS_MAX, 2 * this.#retryMs)
    this.#begin()
  }

  #begin(): void {
    const { stint, lifecycle, reporter } = this.#context
    if (!this.isEnabled || lifecycle.isClosed) return
    if (this.#run?.stint === stint.signal) {
      this.#run.isOutdated = true
      return
    }
    const run = { stint: stint.signal, isOutdated: true }
    this.#run = run
    this.#passes(run)
      .catch(error => {
        // A log reports its damage by itself.
        if (!run.stint.aborted && !isDamage(error)) reporter.alert(error)
      })
      .finally(() => {
        if (this.#run !== run) return
        this.#run = undefined
        if (run.stint.aborted) return
        if (run.isOutdated) this.#begin()
        else if (this.state === 'fetching') this.onShortened()
        else this.#retryMs = RETRY_MS
      })
  }

  async #passes(run: { readonly stint: AbortSignal; isOutdated: boolean }): Promise<void> {
    const journal = this.#context.journal!
    const isWanted = (): boolean => !run.stint.aborted && this.isEnabled && !journal.isIncomplete
    run.isOutdated = false
    await new Promise<void>(resolve => journal.whenDelivered(0, resolve))
    if (isWanted()) await journal.whenWritten(journal.last)
    if (!isWanted()) return
    const archive = this.#archive!
    this.#limits = await archive.opened()
    this.#announce()
    const reaches: Reach[] = []
    const end = await archive.extend(position => this.#fetch(position, reaches, isWanted))
    // The engine can be ahead of the view in which `others` knows the absent servers.
    const { stint, latestView } = this.#context
    if (end !== undefined && isWanted() && !run.isOutdated && stint.view?.tag === latestView?.tag) {
      const cause = this.#causeAt(end, reaches)
      if (cause === undefined) this.#stuckAt = end.index
      else await archive.settle(end, cause)
    }
    if (isWanted()) this.#announce()
  }

  /** Resolves to undefined if no present server has the messages. @param reaches  takes their answers then */
  async #fetch(position: Position, reaches: Reach[], isWanted: () => boolean): Promise<Excerpt | undefined> {
    for (; isWanted(); await this.#requests.pause()) {
      const self = this.#context.engine.self.incarnation
      const servers = this.#requests.servers.filter(({ incarnation }) => incarnation !== self)
      reaches.length = 0
      for (const server of servers) {
        const { answer, runs } = await this.#requests.ask(server, id =>
          isWanted() ? ['before', id, position.tag, position.index] : undefined,
        )
        if (answer[0] === 'lacking') reaches.push(answer[1])
        if (answer[0] !== 'excerpt') continue
        const excerpt = decodeExcerpt(Buffer.concat(runs))
        if (excerpt !== undefined && isSamePosition(endOf(excerpt), position)) {
          this.#stuckAt = undefined
          // A server that leaves waits for as long as this one makes progress.
          this.#announce()
          return excerpt
        }
        this.#channel.countMalformed()
      }
      if (reaches.length === servers.length) break
    }
    return undefined
  }

  /** Why nothing precedes a position that no present server can extend. Undefined if an absent one may. */
  #causeAt({ index }: Position, reaches: readonly Reach[]): Cause | undefined {
    const own = this.#archive!.extent?.cause
    const settled = reaches.filter(reach => reach.cause !== undefined && reach.index <= index)
    if (own !== undefined || this.others.absent.length === 0) return own ?? settled[0]?.cause ?? 'lost'
    return settled.find(reach => !keepsMore(this.#limits, reach, reach.cause!))?.cause
  }

  #announce(): void {
    const message = pack(['reach', this.#reach] satisfies FeedMessage)
    // A limit that small leaves no room for a transfer either, which the joiner reports.
    if (message.length > this.#channel.payloadBytesMax) return
    for (const { incarnation } of this.others.present)
      this.#channel.tell(incarnation, message, CONTROL).catch(this.#context.onSendError)
  }
}
