// A replicated state whose changes are also messages of a channel. The channel's reader gets each change at its place
// in the total order, whether this member has a copy of the state or not, and an unread change counts against its
// sender's window like any message. The copy itself does not wait for the reader, so it may be ahead.

import { Delivery, type Message } from '../base/delivery.js'
import { TuttiError } from '../base/errors.js'
import { NOT_REUSED } from '../base/slab.js'
import { MESSAGE } from '../runtime/traffic.js'
import type { ReplicaOptions } from '../services/machines/contract.js'
import type { ReplicaManager, StateTap } from '../services/replica/manager.js'
import type { Replica } from '../services/replica/replica.js'
import type { ChannelId } from '../wire/channel-id.js'
import type { Channel } from './channel.js'
import type { Messaging } from './messenger.js'

export interface MirrorListener<State> {
  /** Called for each change in total order. Returns whether the channel's reader should get the message. */
  onChange(bytes: Uint8Array, message: Message<'message'>): boolean
  /** Called when the value of one of the mirror's getters may have changed. */
  review(): void
  /** See the events of `Replica`. */
  onReplaced(): void
  onDiscarded(state: State): void
}

export class StateMirror<State, Change> {
  readonly #name: string
  readonly #machine: ReplicaOptions<State, Change>
  readonly #messaging: Messaging
  readonly #replicas: ReplicaManager
  readonly #listener: MirrorListener<State>
  readonly #closing = new AbortController()
  #replica: Replica<State, Change> | undefined
  #isOpening = false
  #failure: TuttiError | undefined
  #hasWaited = false
  /** Number of changes since the state was last writable. */
  #unsent = 0
  #isReviewDue = false

  /** Returns undefined in a Byzantine group. */
  static of<State, Change>(
    channel: Channel,
    name: string,
    machine: ReplicaOptions<State, Change>,
    listener: MirrorListener<State>,
  ): StateMirror<State, Change> | undefined {
    return channel.messaging.crashTolerant && new StateMirror(channel, name, machine, listener)
  }

  private constructor(
    channel: Channel,
    name: string,
    machine: ReplicaOptions<State, Change>,
    listener: MirrorListener<State>,
  ) {
    const { dispatcher, parking, crashTolerant } = channel.messaging
    this.#name = name
    this.#machine = machine
    this.#messaging = channel.messaging
    this.#replicas = crashTolerant!.replicas
    this.#listener = listener
    const tap: StateTap = {
      onChange: (bytes, message) => {
        if (this.#hasWaited) this.#review()
        if (!listener.onChange(bytes, message)) return
        dispatcher.enqueue(new MirroredChange(message, channel.channelId))
        parking.expedite(channel.events)
      },
      review: this.#review,
    }
    dispatcher.beginMirror(channel.events, () => this.#closing.signal.aborted || this.#replicas.taps.set(name, tap))
  }

  /**
   * Returns this member's copy, and opens it if necessary. Returns undefined while the copy is not current.
   * @throws TuttiError if the copy cannot become current
   */
  state(): State | undefined {
    return this.#open() && this.#replicas.copy(this.#name)!.isCurrent ? this.#replica!.state : undefined
  }

  /** This member's copy, even if it is outdated. Undefined if it has none. */
  get lastState(): State | undefined {
    return this.#replicas.copy(this.#name)?.state as State | undefined
  }

  /** See `LocalStates.hasEnoughVoters`. */
  get hasEnoughVoters(): boolean {
    return this.#replicas.hasEnoughVoters
  }

  /**
   * Returns whether the state is open, so that `send` may be called. If not, `review` is called later.
   * @throws TuttiError if the state cannot be opened
   */
  prepareSend(): boolean {
    this.#messaging.context.lifecycle.check(undefined)
    return this.#open()
  }

  /**
   * Returns whether a change may still be discarded and sent again, so that a message sent now could overtake it. This
   * ends with a call of `review`, or when a `send` settles.
   */
  pollUnsettled(): boolean {
    this.#hasWaited &&= this.#replicas.writes.to(this.#name)?.isDrained === false
    return this.#hasWaited && !this.#messaging.context.lifecycle.isClosed
  }

  /** @param isObsolete  see `ChangeOptions` */
  send(change: Change, safe: boolean, signal: AbortSignal | undefined, isObsolete: () => boolean): Promise<void> {
    const { context, sends } = this.#messaging
    const { waitingSendsMax } = context.options
    const writes = this.#replicas.writes.to(this.#name)
    this.#unsent = writes?.hasUnsent ? this.#unsent + 1 : 0
    if (this.#unsent >= waitingSendsMax) throw tooMany(waitingSendsMax)
    const sent = this.#replica!.send(change, { safe, signal, isObsolete, traffic: MESSAGE })
    // A change that the engine takes at once is delivered in a view whose directory is complete, and so counts.
    this.#hasWaited ||= writes?.hasUnsent === true || sends.toGroup.isWaiting
    return sent
  }

  close(): void {
    this.#replicas.taps.delete(this.#name)
    this.#closing.abort()
    this.#replica?.close()
  }

  #open(): boolean {
    const { lifecycle } = this.#messaging.context
    if (this.#closing.signal.aborted) throw new TuttiError('ERR_TUTTI_LEFT', `this member has closed ${this.#name}`)
    if (this.#failure !== undefined) throw this.#failure
    if (lifecycle.isClosed) throw lifecycle.error
    if (this.#replica !== undefined && this.#replicas.isUsed(this.#name)) return true
    if (this.#isOpening) return false
    this.#isOpening = true
    this.#replica = undefined
    this.#replicas.open(this.#name, { ...this.#machine, signal: this.#closing.signal }).then(
      replica => this.#onOpened(replica),
      error => this.#onFailed(error),
    )
    return false
  }

  #onOpened(replica: Replica<State, Change>): void {
    if (this.#closing.signal.aborted) replica.close()
    replica.on('replaced', () => this.#listener.onReplaced())
    replica.on('discarded', state => this.#listener.onDiscarded(state))
    this.#replica = replica
    this.#isOpening = false
    this.#listener.review()
  }

  /** Rejects the waiting calls. A later call tries again. */
  #onFailed(error: TuttiError): void {
    this.#isOpening = false
    this.#failure = error
    this.#listener.review()
    this.#failure = undefined
  }

  /** Calls `review` later, because the listener calls the application, which must not run inside the service. */
  readonly #review = (): void => {
    if (this.#isReviewDue) return
    this.#isReviewDue = true
    queueMicrotask(() => {
      this.#isReviewDue = false
      this.#listener.review()
    })
  }
}

export const tooMany = (max: number): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_OVERFLOW',
    `${max} messages are already waiting (limits.waitingSendsMax). Await \`publish\` before you publish more`,
  )

const NO_PACKETS = { type: 'messages', order: 'total', rank: 0, first: 0, slab: NOT_REUSED, packetsMax: 0 } as const

/** A message that the service has consumed. Its bytes are a copy already, so it has nothing to move out of a packet. */
class MirroredChange extends Delivery {
  readonly #message: Message<'message'>

  constructor(message: Message<'message'>, { tag: channel, check }: ChannelId) {
    const { from, view, safe, index } = message
    super({ from, view: { id: view, tokenBase: 0 }, safe, index, channel, check, ...NO_PACKETS })
    this.#message = message
  }

  override get isMirrored(): boolean {
    return true
  }

  override get bytes(): number {
    return this.#message.length
  }

  override moveOut(): undefined {}

  override messages(): Message<'message'>[] {
    return [this.#message]
  }

  override reader(): ReturnType<Delivery['reader']> {
    const reader = { left: 1, next: () => (reader.left-- > 0 ? this.#message : null) }
    return reader
  }
}
