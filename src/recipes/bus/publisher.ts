import { TuttiError, type View } from 'tutti'
import { aborted, NOTHING, onAbort } from '../../base/async.js'
import { hasCode, isLost, needsLogs } from '../../base/errors.js'
import { tooMany } from '../../group/state-mirror.js'
import { Fifo } from '../../runtime/fifo.js'
import { rejectSoon, type SendOutcome } from '../../runtime/send-outcome.js'
import type { TopicChange } from '../../services/machines/topics.js'
import type { Writer } from '../../services/msgpack/writer.js'
import { watchOutages } from '../outages.js'
import type { ReportFailure } from '../reporter.js'
import type { Attempt } from './attempts.js'
import { type Outgoing, PendingPublish, type PublicationHost, type PublishMode } from './pending-publish.js'
import { QUEUE_BYTES_MAX, QueueRoom } from './queue-room.js'
import type { Receiver } from './receiver.js'

const SENT = Promise.resolve()

/** The default of `limits.waitingSendsMax`. The member's own limit is unknown until it has joined. */
const QUEUED_WHILE_JOINING_MAX = 10_000

/**
 * Sends the messages of a bus in call order. A retained message is a change to a replicated state, so it may have to
 * wait until the state is open, or be resent in the next view. Later messages queue behind it here.
 */
export class TopicPublisher implements PublicationHost {
  readonly #report: ReportFailure
  #queue = new Fifo<PendingPublish>()
  /** The messages that a lookup has not found. `flush` puts them in front of the queue. */
  readonly #missing: PendingPublish[] = []
  /** The last change to each topic, until that change has settled. */
  readonly #lastChanges = new Map<string, PendingPublish>()
  /** The pending calls with `queue` that resolve early if the quorum is lost. */
  readonly #waiting = new Set<PendingPublish>()
  readonly #room = new QueueRoom()
  /** Ends the report to `waiting` that the room is full. */
  #fullReport: PromiseWithResolvers<void> | undefined
  /** The calls of `send` whose messages have not settled. */
  #calls = 0
  /** Undefined while the member is joining. */
  #receiver: Receiver | undefined
  #unwatch: (() => void) | undefined
  /** The view in which the last conflict was reported. */
  #warnedIn: View | undefined
  #closed: (() => void) | undefined
  #joinFailure: { readonly error: unknown } | undefined

  constructor(report: ReportFailure) {
    this.#report = report
  }

  onJoined(receiver: Receiver): void {
    const { group } = receiver.channel
    this.#receiver = receiver
    // A listener for 'blocked' would pass for the application's, and so suppress the warning TUTTI_WAITING.
    this.#unwatch = watchOutages(group, () => this.#endWaits())
    this.flush()
    if (!group.internals.reachesQuorum) this.#endWaits()
  }

  onJoinFailed(error: unknown): void {
    this.#joinFailure = { error }
    this.flush()
  }

  /** Calls `closed` once no message depends on the receiver any longer. */
  close(closed: () => void): void {
    this.#closed = closed
    this.flush()
  }

  /** The fast path for a message that is not safe. Returns undefined if the message has to wait; use `send` then. */
  offer(message: Writer, delivery: PublishMode): Promise<void> | undefined {
    const bytes = message.view()
    if (!this.#isIdle() || !this.#prepareSend(bytes, delivery)) return undefined
    const { channel, attempts } = this.#receiver!
    if (!channel.offer(bytes, delivery)) return undefined
    attempts?.onOffered(message.sharedBytes())
    return SENT
  }

  /**
   * Settles when the message does. For a safe message with `queue` it also resolves if the quorum is lost and the
   * queue has room for it. Any later error is reported to the group.
   */
  send(outgoing: Outgoing, signal: AbortSignal | undefined): Promise<void> {
    const publication = new PendingPublish(this, outgoing, signal)
    try {
      this.#watchConflicts(publication)
      this.#enqueue(publication)
    } catch (error) {
      publication.fail(error)
      return publication.promise
    }
    this.#calls++
    if (outgoing.delivery.safe && outgoing.queue) this.#claimRoom(publication)
    this.#reportIfFull()
    return publication.promise
  }

  /** Sends queued messages until one has to wait. */
  flush(): void {
    if (this.#missing.length > 0) this.#queue = new Fifo([...this.#missing.splice(0), ...this.#queue.peek()])
    for (let next = this.#queue.first; next !== undefined; next = this.#queue.first) {
      try {
        if (next.signal?.aborted) throw aborted(next.signal)
        this.#checkDurable(next.outgoing)
        if (!this.#prepareTransmit(next.outgoing)) return
        this.#transmit(next)
      } catch (error) {
        rejectSoon(next, error)
      }
      this.#queue.shift()
    }
    this.#closeIfIdle()
  }

  // What the publications call

  submit(publication: PendingPublish, outcome: SendOutcome, attempt?: Attempt): void {
    const { content, delivery } = publication.outgoing
    if (!(content instanceof Uint8Array)) return this.#submitChange(publication, content, outcome, attempt)
    this.#receiver!.channel.post(content, delivery, publication.isDurable, publication.signal, outcome)
  }

  onSent(publication: PendingPublish): void {
    const isChange = !(publication.content instanceof Uint8Array)
    // The result of a change comes through a promise, one microtask later. A message must not overtake it.
    if (!isChange && this.#lastChanges.size > 0) this.#settleAfter(publication, NOTHING)
    else if (this.#forgetChange(publication) && publication.conflict !== undefined) this.#onConflict(publication)
    else this.#settle(publication)
  }

  onFailed(publication: PendingPublish, error: unknown): void {
    const { outgoing } = publication
    const isLast = this.#forgetChange(publication)
    if (!isLost(error)) return this.#settle(publication, error)
    if (outgoing.lost !== undefined) return this.#settleAfter(publication, outgoing.lost)
    // The caller is still there to be told. So its message must neither arrive twice, nor be dropped in silence.
    if (awaitsQuorum(outgoing) && (!isLast || hasCode(error, 'ERR_TUTTI_FATE_UNKNOWN')))
      return this.#settle(publication, error)
    if (!isLast || !outgoing.delivery.safe) return this.#settle(publication)
    try {
      this.#enqueue(publication)
    } catch (refusal) {
      this.#settle(publication, refusal)
    }
  }

  onMissing(publication: PendingPublish, error: unknown): void {
    const { lost, delivery } = publication.outgoing
    if (error !== undefined && (lost !== undefined || !delivery.safe)) rejectSoon(publication, error)
    else this.#missing.push(publication)
  }

  // The end of a call

  #settle(publication: PendingPublish, error?: unknown): void {
    const { outgoing, claim, signal } = publication
    this.#calls--
    if (publication.isOver) {
      if (error !== undefined && !signal?.aborted) this.#onLateFailure(outgoing, error)
    } else if (error === undefined) publication.end()
    else publication.fail(error)
    if (claim !== undefined) {
      this.#waiting.delete(publication)
      this.#room.release(claim)
    }
    this.#reportIfFull()
    this.flush()
  }

  /** Settles the call as `act` does, which may be a function of the application. */
  #settleAfter(publication: PendingPublish, act: () => unknown): void {
    Promise.try(act).then(
      () => this.#settle(publication),
      error => this.#settle(publication, error),
    )
  }

  #claimRoom(publication: PendingPublish): void {
    const onGranted = (hasWaited: boolean): void => {
      if (publication.isOver) return
      const internals = this.#receiver?.channel.group.internals
      if (internals === undefined || internals.reachesQuorum) return void this.#waiting.add(publication)
      // The room is free only because the member has closed, and is about to reject this message too.
      if (hasWaited && internals.lifecycle.isClosed) return
      // Resolve in the next turn. Otherwise a loop of calls would starve the event loop, and the quorum would never
      // return.
      publication.end(internals.nextTurn())
    }
    publication.claim = { bytes: sizeOf(publication.outgoing), onGranted }
    this.#room.claim(publication.claim)
  }

  #closeIfIdle(): void {
    const closed = this.#closed
    if (closed === undefined || this.#calls > 0) return
    if (this.#receiver?.retention?.pollUnsettled()) return
    this.#closed = undefined
    this.#unwatch?.()
    closed()
  }

  #onLateFailure({ onLateFailure }: Outgoing, error: unknown): void {
    if (onLateFailure === undefined) this.#report('a message of the bus was not published', error)
    else onLateFailure(error)
  }

  #endWaits(): void {
    for (const publication of this.#waiting) publication.end()
    this.#waiting.clear()
    this.#reportIfFull()
  }

  #reportIfFull(): void {
    const channel = this.#receiver?.channel
    if (!this.#room.isFull || channel === undefined || channel.group.internals.reachesQuorum) {
      this.#fullReport?.resolve()
      this.#fullReport = undefined
    } else if (this.#fullReport === undefined) {
      this.#fullReport = Promise.withResolvers()
      const remedy =
        `this member has no quorum, and the queue of the bus ${channel.name} is full ` +
        `(${QUEUE_BYTES_MAX / 1_048_576} MiB), so \`publish\` waits. Start or reconnect the other members`
      void channel.group.internals.watchTask(this.#fullReport.promise, remedy, 'no-quorum')
    }
  }

  // Changes of retained values

  /** Returns false if the topic has changed again since, because resending would undo that change. */
  #forgetChange(publication: PendingPublish): boolean {
    const { content } = publication
    if (content instanceof Uint8Array) return true
    return this.#lastChanges.get(content[1]) === publication && this.#lastChanges.delete(content[1])
  }

  #watchConflicts(publication: PendingPublish): void {
    const { content } = publication
    if (!(content instanceof Uint8Array)) publication.findConflict ??= this.#receiver?.conflicts.watch(content[1])
  }

  #onConflict(publication: PendingPublish): void {
    this.#settleAfter(publication, publication.outgoing.lost ?? (() => this.#warnOfConflict(publication)))
  }

  #warnOfConflict({ conflict }: PendingPublish): void {
    const { group, name } = this.#receiver!.channel
    if (this.#warnedIn === group.view) return
    this.#warnedIn = group.view
    const problem = `the bus ${name} has dropped changes to retained values that this member made while it was cut off`
    const example = `Other members changed the same topics, such as ${conflict!.topic} by ${conflict!.from.name}`
    group.internals.warn(
      'TUTTI_STATE_DISCARDED',
      `${problem}. ${example}. To handle such conflicts yourself, pass \`lost\` to \`publish\``,
    )
  }

  #submitChange(
    publication: PendingPublish,
    change: TopicChange,
    outcome: SendOutcome,
    attempt: Attempt | undefined,
  ): void {
    const { outgoing, signal } = publication
    this.#watchConflicts(publication)
    const isObsolete = (): boolean => {
      if (attempt?.withdraws()) return true
      const conflict = publication.findConflict!()
      // A call that is still waiting takes effect now, so its value is the newer one.
      if (!awaitsQuorum(outgoing)) publication.conflict = conflict
      return publication.conflict !== undefined
    }
    this.#receiver!.retention!.send(change, outgoing.delivery.safe, signal, isObsolete).then(
      () => outcome.resolve(undefined),
      error => outcome.reject(error),
    )
  }

  // Sending in call order

  /** @throws TuttiError if the message is refused at once */
  #enqueue(publication: PendingPublish): void {
    const { outgoing, content } = publication
    this.#checkDurable(outgoing)
    if (this.#isIdle() && this.#prepareTransmit(outgoing)) this.#transmit(publication)
    else this.#hold(publication)
    if (!(content instanceof Uint8Array)) this.#lastChanges.set(content[1], publication)
  }

  #hold(publication: PendingPublish): void {
    const queuedMax = this.#receiver?.channel.group.internals.waitingSendsMax ?? QUEUED_WHILE_JOINING_MAX
    if (this.#queue.size + (this.#receiver?.attempts?.interruptedCount ?? 0) >= queuedMax) throw tooMany(queuedMax)
    this.#queue.push(publication)
    onAbort(publication.signal, () => this.flush())
  }

  #isIdle(): boolean {
    return this.#queue.size === 0 && this.#missing.length === 0
  }

  #checkDurable({ durable }: Outgoing): void {
    if (durable && this.#receiver?.channel.messaging.context.engine.isLogged === false) throw needsLogs('durable')
  }

  #prepareTransmit(outgoing: Outgoing): boolean {
    if (!this.#prepareSend(outgoing.content, outgoing.delivery)) return false
    const { channel, retention } = this.#receiver!
    // The channel would confirm a message even if too few servers are left to keep it.
    if (!awaitsQuorum(outgoing) || retention === undefined || retention.hasEnoughVoters) return true
    channel.group.internals.lifecycle.check(undefined)
    return false
  }

  /** @throws if the message can never be sent */
  #prepareSend(content: Outgoing['content'], { order }: PublishMode): boolean {
    if (this.#joinFailure !== undefined) throw this.#joinFailure.error
    if (this.#receiver === undefined) return false
    const { retention, attempts } = this.#receiver
    if (attempts !== undefined && attempts.interruptedCount > 0) return false
    if (content instanceof Uint8Array) return order !== 'total' || !retention?.pollUnsettled()
    if (retention === undefined)
      throw new TuttiError('ERR_TUTTI_UNSUPPORTED', 'a Byzantine group does not retain values: keep them in a map')
    return retention.prepareSend()
  }

  #transmit(publication: PendingPublish): void {
    const { attempts } = this.#receiver!
    if (attempts === undefined) this.submit(publication, publication)
    else attempts.send(publication)
  }
}

const sizeOf = ({ content }: Outgoing): number =>
  content instanceof Uint8Array ? content.length : content[1].length + (content[2]?.length ?? 0)

const awaitsQuorum = ({ delivery, queue }: Outgoing): boolean => delivery.safe && !queue
