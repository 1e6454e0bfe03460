import type { IsReadable, LogArchive } from '../../base/archive.js'
import { encodeExcerpt } from '../../log/archive/excerpt.js'
import { isDamage } from '../../log/disk.js'
import { ReusedMemory } from '../../log/reused-memory.js'
import { timeRecord } from '../../log/time-record.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { BACKFILL, hasFeature } from '../../wire/features.js'
import { splitPart } from '../chunks.js'
import { MESSAGE, pack, withWriter } from '../msgpack/index.js'
import { type TransferFormat, TransferSender } from '../transfer-sender.js'
import { type FeedAnswer, type FeedReply, type FeedRequest, LATER } from './messages.js'
import { PageWriter } from './page.js'
import { answerFrom, lastShared, locate } from './page-reader.js'

/** A server notes the time this long after a message, which is thus how exact a start at a time is. */
const TIME_MARK_MS = 1_000

/** What the `Backfill` knows about this member's history. */
interface OwnHistory {
  readonly isReadable: IsReadable
  lacking(index: number): FeedAnswer
}

/** Answers requests from this member's log, and notes in it when its messages came. */
export class FeedServer {
  /** Whether any subscription has read from this log. */
  isUsed = false
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  /** One page at a time, however many members ask. */
  #reading: Promise<unknown> = Promise.resolve()
  /** By incarnation. A member has given up its earlier requests. */
  readonly #open = new Map<string, FeedRequest>()
  #markedIndex = 0
  readonly #memory = new ReusedMemory()

  readonly #backfill: () => OwnHistory

  constructor(channel: ServiceChannel, context: MemberContext, backfill: () => OwnHistory) {
    this.#channel = channel
    this.#context = context
    this.#backfill = backfill
  }

  onDelivered(): void {
    const { journal, driver } = this.#context
    if (journal !== undefined && journal.persisted.index !== this.#markedIndex)
      driver.schedule(TIME_MARK_MS, this.#markTime)
  }

  serve(to: string, request: FeedRequest): void {
    const page = new PageWriter(this.#memory)
    const isWanted = (): boolean => this.#open.get(to) === request
    this.#open.set(to, request)
    this.#answer(request, page, isWanted)
      .then(answer => (isWanted() ? this.#send(to, request[1], answer, page.runs) : undefined))
      .catch(this.#context.onSendError)
      .finally(() => {
        if (isWanted()) this.#open.delete(to)
        page.release()
      })
  }

  /** For this member's own readers. */
  async reply(request: FeedRequest): Promise<FeedReply> {
    const page = new PageWriter(this.#memory)
    const reply = { answer: await this.#answer(request, page), runs: [Buffer.from(page.runs)] }
    page.release()
    return reply
  }

  async #send(to: string, id: number, answer: FeedAnswer, runs: Uint8Array): Promise<void> {
    const end = (): Uint8Array => pack(['end', id, runsParts.length])
    const format: TransferFormat = { part: part => pack(['part', id, part]), end, failure: end }
    const sender = new TransferSender(this.#channel, to, format)
    const offer = (part: Uint8Array): boolean =>
      withWriter(writer => {
        writer.write(['part', id, part], MESSAGE)
        return this.#channel.offer(to, writer.view(), CONTROL)
      })
    const runsParts = answer[0] === 'page' || answer[0] === 'excerpt' ? [...splitPart(runs, sender.partBytes())] : []
    for (const part of [...runsParts, ...splitPart(pack(answer), sender.partBytes())])
      if (!offer(part) && !(await sender.send(format.part(part)))) return
    await sender.send(end())
  }

  /** Never rejects. After a failure the reader asks another server. */
  #answer(request: FeedRequest, page: PageWriter, isWanted = (): boolean => true): Promise<FeedAnswer> {
    this.isUsed ||= request[0] !== 'before'
    const answer = this.#reading
      .then(() => (isWanted() ? this.#read(request, page) : LATER))
      .catch(error => {
        // A log reports its damage by itself.
        if (!isDamage(error) && !this.#context.lifecycle.isClosed) this.#context.reporter.alert(error)
        return LATER
      })
    this.#reading = answer
    return answer
  }

  /** A log that is not in its view, or not complete, may have messages that the group lacks. */
  async #read(request: FeedRequest, page: PageWriter): Promise<FeedAnswer> {
    const context = this.#context
    const { journal, stint } = context
    const archive = journal?.port.archive
    if (journal === undefined || archive === undefined) return LATER
    const isCurrent = (): boolean => !journal.isIncomplete && !stint.signal.aborted && context.latestView !== null
    if (!isCurrent() || journal.persisted.index < (request[3] ?? 0)) return LATER
    await journal.whenWritten(journal.last)
    const answer = await this.#explained(archive, request, await this.#answerFrom(archive, request, page))
    return isCurrent() ? answer : LATER
  }

  async #answerFrom(archive: LogArchive, request: FeedRequest, page: PageWriter): Promise<FeedAnswer> {
    if (request[0] === 'read') return answerFrom(archive, request, page, this.#context)
    await archive.opened()
    if (request[0] === 'locate') {
      const index = await locate(archive, request[2], this.#context.clock.timeOfDay())
      if (index !== undefined) return ['located', index]
    } else {
      const excerpt = await archive.before({ tag: request[2], index: request[3] }, this.#backfill().isReadable)
      if (excerpt !== undefined) return page.carry(encodeExcerpt(excerpt))
    }
    return ['expired', archive.extent?.index ?? 0]
  }

  /** Adds to a refusal what the previous release would not understand. */
  async #explained(archive: LogArchive, [, , start]: FeedRequest, answer: FeedAnswer): Promise<FeedAnswer> {
    const { latestView } = this.#context
    if (latestView === null || !hasFeature(latestView, BACKFILL)) return answer
    if (answer[0] === 'expired') return this.#backfill().lacking(answer[1])
    if (answer[0] !== 'unknown' || typeof start !== 'object' || start[0] !== 'after') return answer
    const shared = await lastShared(archive, { tag: start[1], index: start[2] })
    return shared === undefined ? answer : ['diverged', shared.tag, shared.index]
  }

  readonly #markTime = (): void => {
    const { journal, clock, latestView } = this.#context
    if (latestView === null || journal!.isIncomplete) return
    this.#markedIndex = journal!.persisted.index
    journal!.append([timeRecord({ ms: clock.timeOfDay(), index: this.#markedIndex })], false)
  }
}
