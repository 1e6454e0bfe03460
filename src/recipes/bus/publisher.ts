import { type Order, TuttiError, type View } from 'tutti'
import { aborted, onAbort } from '../../base/async.js'
import { hasCode, isLost, needsLogs } from '../../base/errors.js'
import { tooMany } from '../../group/state-mirror.js'
import { Fifo } from '../../runtime/fifo.js'
import type { RetainedValue, TopicChange } from '../../services/machines/topics.js'
import type { Writer } from '../../services/msgpack/writer.js'
import { watchOutages } from '../outages.js'
import type { ReportFailure } from '../reporter.js'
import type { Attempts } from './attempts.js'
import { QUEUE_BYTES_MAX, QueueRoom } from './queue-room.js'
import type { Receiver } from './receiver.js'

/** How a message is sent. */
export interface PublishMode {
  readonly order: Order
  readonly safe: boolean
  /** The publisher waits for the disks itself, even if the channel is exported. */
  readonly durable: false
}

/** A message of the channel, or a change of the retained values. */
export interface Outgoing {
  readonly content: Uint8Array | TopicChange
  readonly delivery: PublishMode
  readonly durable: boolean | undefined
  readonly queue: boolean
  readonly lost: (() => unknown) | undefined
  /** Gets the error of a queued message whose call has resolved. Otherwise the group does. */
  readonly onLateFailure?: ((error: unknown) => unknown) | undefined
  /** For a change: see `RetainedConflicts.watch`. The publisher sets this field and the next. */
  findConflict?: (() => RetainedValue | undefined) | undefined
  conflict?: RetainedValue | undefined
}

interface Queued {
  readonly outgoing: Outgoing
  readonly signal: AbortSignal | undefined
  readonly sent: PromiseWithResolvers<unknown>
}

const SENT = Promise.resolve()

/** The default of `limits.waitingSendsMax`. The member's own limit is unknown until it has joined. */
const QUEUED_WHILE_JOINING_MAX = 10_000

/**
 * Sends the messages of a bus in call order. A retained message is a change to a replicated state, so it may have to
 * wait until the state is open, or be resent in the next view. Later messages queue behind it here.
 */
export class TopicPublisher {
  readonly #report: ReportFailure
  #queue = new Fifo<Queued>()
  /** The messages that a lookup has not found. `flush` puts them in front of the queue. */
  readonly #missing: Queued[] = []
  /** The last change to each topic, until that change has settled. */
  readonly #lastChanges = new Map<string, Outgoing>()
  /** Functions that resolve the pending calls with `queue` early, when the quorum is lost. */
  readonly #waiting = new Set<() => void>()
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
    if (!this.#isIdle || !this.#prepareSend(bytes, delivery)) return undefined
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
    this.#watchConflicts(outgoing)
    return new Promise((resolve, reject) => {
      // The signal must not withdraw the message of a call that has resolved.
      const withdrawal = signal && new AbortController()
      const sent = this.#sendOrRepeat(outgoing, withdrawal?.signal)
      this.#calls++
      let isOver = false
      const end = (): void => {
        isOver = true
        detach()
        this.#waiting.delete(end)
        resolve()
      }
      const fail = (error: unknown): void => {
        reject(error)
        end()
      }
      const detach = onAbort(signal, () => {
        fail(aborted(signal!))
        withdrawal!.abort()
      })
      const onGranted = (hasWaited: boolean): void => {
        if (isOver) return
        const channel = this.#receiver?.channel
        if (channel === undefined || channel.group.internals.reachesQuorum) return void this.#waiting.add(end)
        // The room is free only because the member has closed, and is about to reject this message too.
        if (hasWaited && channel.group.internals.lifecycle.isClosed) return
        // Resolve in the next turn. Otherwise a loop of calls would starve the event loop, and the quorum would never
        // return.
        isOver = true
        detach()
        void channel.group.internals.nextTurn().then(resolve)
      }
      const claim = outgoing.delivery.safe && outgoing.queue ? { bytes: sizeOf(outgoing), onGranted } : undefined
      const settle = (error?: unknown): void => {
        this.#calls--
        if (!isOver) (error === undefined ? end : fail)(error)
        else if (error !== undefined && !withdrawal?.signal.aborted) this.#onLateFailure(outgoing, error)
        if (claim !== undefined) this.#room.release(claim)
        this.#reportIfFull()
        this.flush()
      }
      sent.then(() => settle(), settle)
      if (claim !== undefined) this.#room.claim(claim)
      this.#reportIfFull()
    })
  }

  /** Sends queued messages until one has to wait. */
  flush(): void {
    if (this.#missing.length > 0) this.#queue = new Fifo([...this.#missing.splice(0), ...this.#queue.peek()])
    for (let next = this.#queue.first; next !== undefined; next = this.#queue.first) {
      try {
        if (next.signal?.aborted) throw aborted(next.signal)
        this.#checkDurable(next.outgoing)
        if (!this.#prepareTransmit(next.outgoing)) return
        next.sent.resolve(this.#transmit(next.outgoing, next.signal))
      } catch (error) {
        next.sent.reject(error)
      }
      this.#queue.shift()
    }
    this.#closeIfIdle()
  }

  get #isIdle(): boolean {
    return this.#queue.size === 0 && this.#missing.length === 0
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
    for (const end of this.#waiting) end()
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

  /** @throws TuttiError if the message is refused at once */
  #sendOrRepeat(outgoing: Outgoing, signal: AbortSignal | undefined): Promise<unknown> {
    const { content, delivery, lost } = outgoing
    const topic = content instanceof Uint8Array ? undefined : content[1]
    const sent = this.#enqueue(outgoing, signal)
    if (topic !== undefined) this.#lastChanges.set(topic, outgoing)
    /** Returns false if the topic has changed again since, because resending would undo that change. */
    const settle = (): boolean =>
      topic === undefined || (this.#lastChanges.get(topic) === outgoing && this.#lastChanges.delete(topic))
    const done = (): unknown =>
      settle() && outgoing.conflict !== undefined ? this.#reportConflict(outgoing) : undefined
    return sent.then(done, error => {
      const isLast = settle()
      if (!isLost(error)) throw error
      if (lost !== undefined) return lost()
      // The caller is still there to be told. So its message must neither arrive twice, nor be dropped in silence.
      if (awaitsQuorum(outgoing) && (!isLast || hasCode(error, 'ERR_TUTTI_FATE_UNKNOWN'))) throw error
      return isLast && delivery.safe ? this.#sendOrRepeat(outgoing, signal) : undefined
    })
  }

  #watchConflicts(outgoing: Outgoing): void {
    const { content } = outgoing
    if (!(content instanceof Uint8Array)) outgoing.findConflict ??= this.#receiver?.conflicts.watch(content[1])
  }

  #reportConflict({ conflict, lost }: Outgoing): unknown {
    const { group, name } = this.#receiver!.channel
    if (lost !== undefined || this.#warnedIn === group.view) return lost?.()
    this.#warnedIn = group.view
    const problem = `the bus ${name} has dropped changes to retained values that this member made while it was cut off`
    const example = `Other members changed the same topics, such as ${conflict!.topic} by ${conflict!.from.name}`
    return group.internals.warn(
      'TUTTI_STATE_DISCARDED',
      `${problem}. ${example}. To handle such conflicts yourself, pass \`lost\` to \`publish\``,
    )
  }

  #enqueue(outgoing: Outgoing, signal: AbortSignal | undefined): Promise<unknown> {
    this.#checkDurable(outgoing)
    if (this.#isIdle && this.#prepareTransmit(outgoing)) return this.#transmit(outgoing, signal)
    const queuedMax = this.#receiver?.channel.group.internals.waitingSendsMax ?? QUEUED_WHILE_JOINING_MAX
    if (this.#queue.size + (this.#receiver?.attempts?.interruptedCount ?? 0) >= queuedMax) throw tooMany(queuedMax)
    const sent = Promise.withResolvers<unknown>()
    this.#queue.push({ outgoing, signal, sent })
    onAbort(signal, () => this.flush())
    return sent.promise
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

  #transmit(outgoing: Outgoing, signal: AbortSignal | undefined): Promise<unknown> {
    const { attempts } = this.#receiver!
    return attempts === undefined ? this.#submit(outgoing, signal) : this.#attempt(attempts, outgoing, signal)
  }

  #attempt(attempts: Attempts, outgoing: Outgoing, signal: AbortSignal | undefined): Promise<unknown> {
    const { content, delivery, durable = delivery.safe, lost } = outgoing
    const sent = Promise.withResolvers<unknown>()
    attempts.send({
      content,
      // A change is delivered only once it is durable.
      isDurable: durable && content instanceof Uint8Array,
      transmit: withdraws => this.#submit(outgoing, signal, withdraws),
      resolve: () => sent.resolve(undefined),
      reject: sent.reject,
      onMissing: error => {
        if (error !== undefined && (lost !== undefined || !delivery.safe)) sent.reject(error)
        else this.#missing.push({ outgoing, signal, sent })
      },
    })
    return sent.promise
  }

  #submit(outgoing: Outgoing, signal: AbortSignal | undefined, withdraws?: () => boolean): Promise<unknown> {
    const { content, delivery } = outgoing
    const { channel, retention } = this.#receiver!
    if (content instanceof Uint8Array) return channel.send(content, signal ? { ...delivery, signal } : delivery)
    this.#watchConflicts(outgoing)
    return retention!.send(content, delivery.safe, signal, () => {
      if (withdraws?.()) return true
      const conflict = outgoing.findConflict!()
      // A call that is still waiting takes effect now, so its value is the newer one.
      if (!awaitsQuorum(outgoing)) outgoing.conflict = conflict
      return outgoing.conflict !== undefined
    })
  }
}

const sizeOf = ({ content }: Outgoing): number =>
  content instanceof Uint8Array ? content.length : content[1].length + (content[2]?.length ?? 0)

const awaitsQuorum = ({ delivery, queue }: Outgoing): boolean => delivery.safe && !queue
