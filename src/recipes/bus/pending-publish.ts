import type { Order } from 'tutti'
import { aborted, NOTHING, onAbort } from '../../base/async.js'
import type { SendOutcome } from '../../runtime/send-outcome.js'
import type { RetainedValue, TopicChange } from '../../services/machines/topics.js'
import type { Attempt, Transmission } from './attempts.js'
import type { RoomClaim } from './queue-room.js'

/** How a message is sent. */
export interface PublishMode {
  readonly order: Order
  readonly safe: boolean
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
}

/** The `TopicPublisher`, as its publications see it. */
export interface PublicationHost {
  submit(publication: PendingPublish, outcome: SendOutcome, attempt: Attempt): void
  onSent(publication: PendingPublish): void
  onFailed(publication: PendingPublish, error: unknown): void
  onMissing(publication: PendingPublish, error: unknown): void
}

/**
 * One call of `publish` or `clear`, until its message has settled. It is the outcome of each transmission of that
 * message. The call can be over sooner: by its signal, or by the option `queue`.
 */
export class PendingPublish implements Transmission {
  readonly outgoing: Outgoing
  /** Withdraws the message. Unlike the caller's signal, it cannot abort once the call is over. */
  readonly signal: AbortSignal | undefined
  isOver = false
  claim: RoomClaim | undefined
  /** For a change: see `RetainedConflicts.watch`. */
  findConflict: (() => RetainedValue | undefined) | undefined
  conflict: RetainedValue | undefined
  readonly #host: PublicationHost
  readonly #call = Promise.withResolvers<void>()
  #detach = NOTHING

  constructor(host: PublicationHost, outgoing: Outgoing, signal: AbortSignal | undefined) {
    this.#host = host
    this.outgoing = outgoing
    this.signal = signal && this.#watch(signal)
  }

  get promise(): Promise<void> {
    return this.#call.promise
  }

  get content(): Outgoing['content'] {
    return this.outgoing.content
  }

  get isDurable(): boolean {
    const { content, delivery, durable = delivery.safe } = this.outgoing
    // A change is delivered only once it is durable.
    return durable && content instanceof Uint8Array
  }

  /** Resolves the call. @param when  delays that, although the call is over at once */
  end(when?: Promise<void>): void {
    this.isOver = true
    this.#detach()
    if (when === undefined) this.#call.resolve()
    else void when.then(this.#call.resolve)
  }

  fail(error: unknown): void {
    this.#call.reject(error)
    this.end()
  }

  transmit(outcome: SendOutcome, attempt: Attempt): void {
    this.#host.submit(this, outcome, attempt)
  }

  resolve(): void {
    this.#host.onSent(this)
  }

  reject(error: unknown): void {
    this.#host.onFailed(this, error)
  }

  onMissing(error?: unknown): void {
    this.#host.onMissing(this, error)
  }

  #watch(signal: AbortSignal): AbortSignal {
    const withdrawal = new AbortController()
    this.#detach = onAbort(signal, () => {
      this.fail(aborted(signal))
      withdrawal.abort()
    })
    return withdrawal.signal
  }
}
