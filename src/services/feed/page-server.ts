import { isDamage } from '../../log/disk.js'
import { timeRecord } from '../../log/time-record.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { chunksOf } from '../chunks.js'
import { pack } from '../msgpack/index.js'
import { type TransferFormat, TransferSender } from '../transfer-sender.js'
import { type Answer, type FeedRequest, LATER } from './messages.js'
import { answerFrom } from './page-reader.js'

/** A server notes the time this long after a message, which is thus how exact a start at a time is. */
const TIME_MARK_MS = 1_000

/** Answers requests from this member's log, and notes in it when its messages came. */
export class PageServer {
  /** Whether any subscription has read from this log. */
  isUsed = false
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  /** One page at a time, however many members ask. */
  #reading: Promise<unknown> = Promise.resolve()
  #markedIndex = 0

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  onDelivered(): void {
    const { journal, driver } = this.#context
    if (journal !== undefined && journal.persisted.index !== this.#markedIndex)
      driver.schedule(TIME_MARK_MS, this.#markTime)
  }

  serve(to: string, request: FeedRequest): void {
    const [, id] = request
    const end = (): Uint8Array => pack(['end', id])
    const format: TransferFormat = { part: part => pack(['part', id, part]), end, failure: end }
    const sender = new TransferSender(this.#channel, to, format)
    this.answer(request)
      .then(answer => sender.sendAll(chunksOf(pack(answer), this.#context, sender.partBytes())))
      .catch(this.#context.onSendError)
  }

  /** Never rejects. After a failure the reader asks another server. */
  answer(request: FeedRequest): Promise<Answer> {
    this.isUsed = true
    const answer = this.#reading
      .then(() => this.#read(request))
      .catch(error => {
        // A log reports its damage by itself.
        if (!isDamage(error) && !this.#context.lifecycle.isClosed) this.#context.reporter.alert(error)
        return LATER
      })
    this.#reading = answer
    return answer
  }

  /** A log that is not in its view, or not complete, may have messages that the group lacks. */
  async #read(request: FeedRequest): Promise<Answer> {
    const context = this.#context
    const { journal, stint } = context
    const archive = journal?.port.archive
    if (journal === undefined || archive === undefined) return LATER
    const isCurrent = (): boolean => !journal.isIncomplete && !stint.signal.aborted && context.latestView !== null
    if (!isCurrent() || journal.persisted.index < request[3]) return LATER
    await journal.whenWritten(journal.last)
    const answer = await answerFrom(archive, request, context)
    return isCurrent() ? answer : LATER
  }

  readonly #markTime = (): void => {
    const { journal, clock, latestView } = this.#context
    if (latestView === null || journal!.isIncomplete) return
    this.#markedIndex = journal!.persisted.index
    journal!.append([timeRecord({ ms: clock.timeOfDay(), index: this.#markedIndex })], false)
  }
}
