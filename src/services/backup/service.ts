import type { Message } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Service } from '../../runtime/service.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { BACKFILL, hasFeature } from '../../wire/features.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'
import { EarlyMessages } from '../early-messages.js'
import { Inbox } from '../inbox.js'
import { pack } from '../msgpack/index.js'
import { TransferSender } from '../transfer-sender.js'
import { type BackupAnswer, type BackupRequest, FORMAT } from './messages.js'
import { BACKUP_TRANSFER, BackupSender } from './sender.js'

/**
 * Backups of a running group. A member without a log or a vote joins, and asks one that has a log for a copy. That
 * member answers only once the other is in its view. Its log then has every message of the views before, and so every
 * write that was confirmed before the join.
 */
export class Backups implements Service {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #checkpoints: Checkpointer | undefined
  /** By incarnation of the receiver. */
  readonly #senders = new Map<string, BackupSender>()
  readonly #early = new EarlyMessages<BackupRequest>()
  /** The backup that this member is fetching. */
  #download: { readonly from: string; readonly inbox: Inbox<BackupAnswer> } | undefined

  constructor(channel: ServiceChannel, context: MemberContext, checkpoints: Checkpointer | undefined) {
    this.#channel = channel
    this.#context = context
    this.#checkpoints = checkpoints
  }

  /** The bytes of a backup of that member's log, one backup at a time. @throws TuttiError  ERR_TUTTI_STATE */
  async *fetch(name: string, hasHistory: boolean): AsyncGenerator<Uint8Array> {
    const from = this.#context.view?.members.find(member => member.name === name)?.incarnation
    if (from === undefined) throw failure(name, 'it has left')
    const inbox = new Inbox<BackupAnswer>()
    const request = (message: BackupRequest): void => {
      new TransferSender(this.#channel, from, BACKUP_TRANSFER).send(pack(message)).then(
        isSent => isSent || inbox.abort(failure(name, 'it has left')),
        error => inbox.abort(error),
      )
    }
    this.#download = { from, inbox }
    const { latestView } = this.#context
    request([hasHistory && latestView !== null && hasFeature(latestView, BACKFILL) ? 'all' : 'begin'])
    for await (const answer of inbox) {
      if (answer[0] === 'failed') throw failure(name, answer[1])
      if (answer[0] === 'end') return
      if (answer[0] === 'pause') request(['more'])
      else yield answer[1]
    }
  }

  onView(): void {
    const isGone = (incarnation: string) => this.#context.member(incarnation) === undefined
    for (const [to, sender] of this.#senders) {
      if (!isGone(to)) continue
      sender.end()
      this.#senders.delete(to)
    }
    for (const [to, request] of this.#early.takeAll()) if (!isGone(to)) this.#begin(to, request)
    if (this.#download !== undefined && isGone(this.#download.from)) this.#fail('it has left')
  }

  onTold({ from: { incarnation }, data }: Message<'told'>): void {
    const message = FORMAT.read(data)
    if (message === null) this.#channel.countMalformed()
    else if (message[0] === 'begin' || message[0] === 'all') this.#begin(incarnation, message)
    else if (message[0] === 'more') this.#senders.get(incarnation)?.more()
    else if (this.#download?.from === incarnation) this.#download.inbox.add([message])
  }

  /** The log of this member may be cut next, so its copies end. */
  abandon(): void {
    for (const sender of this.#senders.values()) sender.end()
    this.#senders.clear()
    this.#fail('the connection to the group was lost')
  }

  #begin(to: string, request: BackupRequest): void {
    if (this.#context.member(to) === undefined) return this.#early.replace(to, request)
    this.#senders.get(to)?.end()
    const sender = new BackupSender(this.#channel, to, this.#context, request[0] === 'all', this.#checkpoints)
    this.#senders.set(to, sender)
    sender.more()
  }

  /** The failure comes behind the answers that have arrived, which may complete the backup. */
  #fail(why: string): void {
    this.#download?.inbox.add([['failed', why]])
    this.#download = undefined
  }
}

const failure = (name: string, why: string): TuttiError =>
  new TuttiError('ERR_TUTTI_STATE', `${name} could not send its log: ${why}`)
