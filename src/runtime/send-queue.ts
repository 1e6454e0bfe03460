import { aborted, onAbort } from '../async.js'
import type { Progress } from '../engine/engine.js'
import { TuttiError } from '../errors.js'
import { isSafeClass } from './send-options.js'

/** The view in which a message was sent. */
export interface Sent {
  readonly lineage: string
  readonly view: number
}

/** A send whose promise has not been settled. */
export interface PendingSend {
  readonly data: Uint8Array
  /** Message class. */
  readonly class: number
  readonly resolve: (sent: Sent) => void
  readonly reject: (error: TuttiError) => void
}

interface Queued extends PendingSend {
  /** Removes the listener from the signal. */
  readonly detach: () => void
}

/** Submits a message to the engine. An error means that it can never be sent. */
type Submit = (data: Uint8Array, messageClass: number) => 'refused' | 'taken' | 'pending' | TuttiError

/** The sends to one destination that wait for its window, in the order of the calls. */
export class SendQueue {
  #waiting: (Queued | undefined)[] = []
  #head = 0
  /** Messages of which a part is sent, in order. Null: an offer, which has no promise. */
  #partial: (Queued | null)[] = []
  readonly #waitingMaxOf: (messageClass: number) => number
  readonly #submit: Submit
  /** Settles the promise of a message that is completely accepted. `progress` is its position, if it waited for that. */
  readonly #sent: (waiting: PendingSend, progress?: Progress) => Sent

  /** @param waitingMaxOf  number of sends that can wait when a message of that class comes */
  constructor(
    submit: Submit,
    sent: (waiting: PendingSend, progress?: Progress) => Sent,
    waitingMaxOf: (messageClass: number) => number,
  ) {
    this.#submit = submit
    this.#sent = sent
    this.#waitingMaxOf = waitingMaxOf
  }

  /** Number of sends that wait, without those of which a part is sent. */
  get length(): number {
    return this.#waiting.length - this.#head
  }

  /** A send waits for the window, perhaps with the rest of its message. */
  get isWaiting(): boolean {
    return this.first !== undefined
  }

  /** The first send that waits for the window. */
  get first(): PendingSend | undefined {
    return this.#partial.find(owner => owner !== null) ?? this.#waiting[this.#head]
  }

  /** Sends `data` after the sends before it. A safe message is settled when it is safe, any other one when it is accepted. */
  send(
    data: Uint8Array,
    messageClass: number,
    signal: AbortSignal | undefined,
    isUnbounded = false,
  ): Sent | Promise<Sent> {
    // Usually the window is open and no other send waits. A second promise would then cost as much as the message itself.
    if (!isSafeClass(messageClass) && this.length === 0 && this.#partial.length === 0) {
      const result = this.#submit(data, messageClass)
      if (result instanceof TuttiError) throw result
      if (result === 'taken') return this.#sent({ data, class: messageClass, resolve: NOTHING, reject: NOTHING })
      if (result === 'pending') {
        return new Promise((resolve, reject) => {
          this.#partial.push({ data, class: messageClass, resolve, reject, detach: NOTHING })
        })
      }
    }
    return new Promise((resolve, reject) => {
      const waitingMax = this.#waitingMaxOf(messageClass)
      if (this.length >= waitingMax && !isUnbounded) throw overflow(waitingMax)
      const detach = onAbort(signal, () => {
        this.#waiting.splice(this.#waiting.indexOf(waiting, this.#head), 1)
        reject(aborted(signal!))
      })
      const waiting: Queued = { data, class: messageClass, resolve, reject, detach }
      this.#waiting.push(waiting)
      this.pump()
    })
  }

  /** Submits the sends that wait, until the window closes. */
  pump(): void {
    // The promise of a message that is sent in parts settles before those of later messages.
    while (!this.#partial.some(owner => owner !== null) && this.#head < this.#waiting.length) {
      const waiting = this.#waiting[this.#head]!
      const result = this.#submit(waiting.data, waiting.class)
      if (result === 'refused') break
      waiting.detach()
      this.#waiting[this.#head++] = undefined
      if (result === 'taken') this.#sent(waiting)
      else if (result === 'pending') this.#partial.push(waiting)
      else waiting.reject(result)
    }
    // If some send always waits, the queue is never empty. So the front has to be removed in between.
    if (this.#head <= this.#waiting.length / 2) return
    this.#waiting = this.#waiting.slice(this.#head)
    this.#head = 0
  }

  /** Part of an offered message is sent. */
  offered(): void {
    this.#partial.push(null)
  }

  /** The first of the messages that are sent in parts is complete. */
  sealed(progress: Progress): void {
    const owner = this.#partial.shift()
    if (owner) this.#sent(owner, progress)
    this.pump()
  }

  /** The first of them can never be completed. Returns whether a promise was rejected. */
  unfit(error: TuttiError): boolean {
    const owner = this.#partial.shift()
    owner?.reject(error)
    this.pump()
    return owner != null
  }

  /** The stream has ended, so messages that are sent in parts are never completed. Other sends can wait for the next stream. */
  parted(cause?: TuttiError): void {
    const partial = this.#partial
    this.#partial = []
    for (const owner of partial) owner?.reject(inPart(cause))
  }

  /** Rejects all sends, because nothing more is sent. */
  fail(error: TuttiError): void {
    this.parted(error)
    this.#rejectWaiting(error)
  }

  /** Rejects the sends that wait now. The rest of a message that is sent in parts still follows. */
  reject(error: TuttiError): void {
    const partial = this.#partial
    this.#partial = partial.map(() => null)
    for (const owner of partial) owner?.reject(inPart(error))
    this.#rejectWaiting(error)
  }

  #rejectWaiting(error: TuttiError): void {
    const waiting = this.#waiting.slice(this.#head)
    this.#waiting = []
    this.#head = 0
    for (const each of waiting) {
      each!.detach()
      each!.reject(error)
    }
  }
}

const inPart = (cause?: TuttiError) =>
  new TuttiError('ERR_TUTTI_FATE_UNKNOWN', 'only a part of the message was sent; whether it was delivered is unknown', {
    cause,
  })

const overflow = (max: number) =>
  new TuttiError(
    'ERR_TUTTI_OVERFLOW',
    `${max} sends wait already (limits.waitingSendsMax): wait for \`send\`, or use \`offer\``,
  )

const NOTHING = (): void => {}
