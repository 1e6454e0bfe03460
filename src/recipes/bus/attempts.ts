// With logs, the end of a stint leaves no fate unknown. The bus then
//
// 1. takes back its messages that are not completely sent, and sends nothing new,
// 2. reads its own messages of that stint from the log,
// 3. resolves the calls whose messages are there, and repeats the others in their order.
//
// Because of step 1, the log has none of its later messages, which could pass for earlier ones with the same content.
// docs/internals/publishing.md has the reasons.

import { type Channel, TuttiError } from 'tutti'
import type { Delivery } from '../../base/delivery.js'
import { hasCode, isLost } from '../../base/errors.js'
import { rejectSoon, type SendOutcome } from '../../runtime/send-outcome.js'
import { type Content, type OwnMessage, SentMessages } from '../../services/feed/sent-messages.js'
import type { OwnWatcher } from '../../services/feed/service.js'
import { type Linked, LinkedList } from '../../services/requests/linked-list.js'

const REMEDY =
  'this member was separated from the group. `publish` waits until it is back, and has looked its messages up in the ' +
  'log. Start or reconnect the servers'

/** One transmission of a message. It ends with one call of `resolve`, `reject` or `onMissing`. */
export interface Transmission extends SendOutcome<void> {
  readonly content: Content
  /** Resolve only when the message is durable. */
  readonly isDurable: boolean
  /** Sends the message, with `outcome` for the result. @throws TuttiError if a change is refused at once */
  transmit(outcome: SendOutcome, attempt: Attempt): void
  /** The log lacks the message. The calls come in the order of the messages. @param error  none if it was not sent */
  onMissing(error?: unknown): void
}

/** A transmission until its fate is known. It is the outcome of its send. */
export class Attempt implements OwnMessage, SendOutcome, Linked<Attempt> {
  readonly transmission: Transmission
  readonly content: Content
  isOpen = true
  state: OwnMessage['state'] = 'expected'
  token = 0
  /** Set when its stint has ended, so that the lookup decides about it. Gets the error of the send, if any. */
  interruption: PromiseWithResolvers<unknown> | undefined
  isWithdrawn = false
  older: Attempt | undefined
  newer: Attempt | undefined
  readonly #onResult: (attempt: Attempt, error?: unknown) => void

  constructor(transmission: Transmission, onResult: (attempt: Attempt, error?: unknown) => void) {
    this.transmission = transmission
    this.content = transmission.content
    this.#onResult = onResult
  }

  get isInterrupted(): boolean {
    return this.interruption !== undefined
  }

  /** Ask just before a change that has waited is sent. If it returns true, do not send. */
  withdraws(): boolean {
    this.isWithdrawn = this.isInterrupted
    return this.isWithdrawn
  }

  resolve(): void {
    this.#onResult(this)
  }

  reject(error: unknown): void {
    this.#onResult(this, error)
  }
}

/** The messages that the buses on one channel of a group with logs have under way. */
export class Attempts implements OwnWatcher {
  readonly #channel: Channel
  readonly #review: () => void
  readonly #plain: SentMessages
  readonly #retained: SentMessages
  /** In the order of their transmission. */
  readonly #open = new LinkedList<Attempt>()
  readonly #unsent = new TuttiError('ERR_TUTTI_EXCLUDED', 'this member was separated before it had sent the message')
  readonly #unwatch: () => void
  #interruptedCount = 0
  /** Resolves at the next view, or when none will come. */
  #nextView: PromiseWithResolvers<void> | undefined

  /** @param review  called when a lookup has ended */
  constructor(channel: Channel, review: () => void) {
    this.#channel = channel
    this.#review = review
    this.#plain = SentMessages.ofChannel(channel.channelId)
    this.#retained = SentMessages.ofRetained(channel.name)
    this.#unwatch = channel.messaging.crashTolerant!.feed.watchOwn(this)
  }

  /** The number of messages that are being looked up. No message may be sent until it is 0. */
  get interruptedCount(): number {
    return this.#interruptedCount
  }

  send(transmission: Transmission): void {
    const attempt = new Attempt(transmission, this.#onResult)
    transmission.transmit(transmission.isDurable ? this.#onceDurable(attempt) : attempt, attempt)
    this.#listOf(attempt).add(attempt)
    this.#open.add(attempt)
  }

  /** Nobody waits for an offered message, but a lookup must not take it for another one. */
  onOffered(content: Uint8Array): void {
    this.#plain.add({ content, isOpen: false, state: 'expected', token: 0 })
  }

  onOwnDelivery(delivery: Delivery): void {
    this.#plain.onDelivery(delivery)
    this.#retained.onDelivery(delivery)
  }

  onViewChanged(): void {
    this.#nextView?.resolve()
    this.#nextView = undefined
  }

  onStintEnded(sender: string, lastToken: number): void {
    const lookups = new Map([this.#plain, this.#retained].map(list => [list, list.endStint(lastToken)]))
    const attempts = this.#open.listWhile()
    if (attempts.length === 0) return
    this.#interruptedCount = attempts.length
    for (const attempt of attempts) {
      this.#open.delete(attempt)
      attempt.interruption = Promise.withResolvers()
    }
    const { sends, crashTolerant } = this.#channel.messaging
    const contents = new Set(attempts.map(({ content }) => content))
    const retained = this.#retained
    sends.takeBack(
      (data, channel) => contents.has(data) || (channel === retained.channel.tag && retained.read(data) !== undefined),
      this.#plain.channel.tag,
      this.#unsent,
    )
    const lookUp = (list: SentMessages): Promise<boolean> =>
      lookups.get(list)!((channel, token) => crashTolerant!.feed.follow({ channel, sender }, { token }))
    void this.#channel.group.internals.watchTask(this.#conclude(attempts, lookUp), REMEDY, 'no-quorum')
  }

  close(): void {
    this.#unwatch()
  }

  async #conclude(attempts: readonly Attempt[], lookUp: (list: SentMessages) => Promise<boolean>): Promise<void> {
    const errors = await Promise.all(attempts.map(({ interruption }) => interruption!.promise))
    const doubtful = new Set(attempts.filter((_, i) => isDoubt(errors[i])).map(attempt => this.#listOf(attempt)))
    const checked = new Set<SentMessages>()
    let cause: unknown
    for (const list of doubtful)
      try {
        if (await lookUp(list)) checked.add(list)
        else cause = this.#channel.group.internals.lifecycle.error
      } catch (error) {
        cause = error
      }
    // The calls settle after this loop. Otherwise the publisher would requeue the missing messages in parts.
    for (const [i, attempt] of attempts.entries()) {
      const [{ transmission }, error] = [attempt, errors[i]]
      const isChecked = isDoubt(error) && checked.has(this.#listOf(attempt))
      if (error === undefined || (isChecked && attempt.state === 'arrived'))
        queueMicrotask(() => transmission.resolve())
      else if (error === this.#unsent) transmission.onMissing()
      else if (isChecked || hasCode(error, 'ERR_TUTTI_EXCLUDED')) transmission.onMissing(notInLog())
      else rejectSoon(transmission, isDoubt(error) ? notLookedUp(cause) : error)
    }
    this.#interruptedCount = 0
    this.#review()
  }

  readonly #onResult = (attempt: Attempt, error?: unknown): void => {
    if (error === undefined) this.#onOutcome(attempt, attempt.isWithdrawn ? this.#unsent : undefined)
    else void this.#onFailed(attempt, error)
  }

  /**
   * A view with too few servers puts a send in doubt although the stint continues. The deliveries before the next view
   * that can confirm then show its fate. A send that was given up for a `cause` must not wait, because its caller is
   * what holds it up.
   */
  async #onFailed(attempt: Attempt, error: unknown): Promise<void> {
    const { internals } = this.#channel.group
    const { context, crashTolerant } = this.#channel.messaging
    const hasEnded = (): boolean => attempt.isInterrupted || internals.lifecycle.isClosed
    if (!isLost(error) || (error as Error).cause !== undefined) return this.#onOutcome(attempt, error)
    while (!hasEnded() && !(internals.mayConfirm && crashTolerant!.feed.delivered?.tag === context.latestView!.tag)) {
      this.#nextView ??= Promise.withResolvers()
      await this.#nextView.promise
    }
    if (hasEnded()) return this.#onOutcome(attempt, error)
    if (attempt.state !== 'arrived') return this.#onOutcome(attempt, notInLog())
    const conclude = (later?: unknown): void => this.#onOutcome(attempt, later)
    this.#onceDurable({ resolve: conclude, reject: conclude }).resolve(undefined)
  }

  #onOutcome(attempt: Attempt, error: unknown): void {
    // An exclusion can confirm a message that this member has not delivered. Otherwise such a message was obsolete.
    const mayArrive = error === undefined ? attempt.isInterrupted : isDoubt(error)
    if (attempt.state === 'expected' && !mayArrive) attempt.state = 'absent'
    if (attempt.interruption !== undefined) return attempt.interruption.resolve(error)
    attempt.isOpen = false
    this.#open.delete(attempt)
    this.#listOf(attempt).prune()
    if (error === undefined) attempt.transmission.resolve()
    else attempt.transmission.reject(error)
  }

  #onceDurable(outcome: SendOutcome): SendOutcome {
    return this.#channel.messaging.crashTolerant!.durability.sends.add(outcome)
  }

  #listOf({ content }: Attempt): SentMessages {
    return content instanceof Uint8Array ? this.#plain : this.#retained
  }
}

const isDoubt = (error: unknown): boolean => hasCode(error, 'ERR_TUTTI_FATE_UNKNOWN')

const notInLog = (): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_EXCLUDED',
    'this member was separated from the group, and the log does not have the message',
  )

const notLookedUp = (cause: unknown): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_FATE_UNKNOWN',
    'this member was separated from the group, and cannot look the message up in the log. So it may or may not have ' +
      'been published. The cause says why',
    { cause },
  )
