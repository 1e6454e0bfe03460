import { onAbort } from '../base/async.js'
import { TuttiError } from '../base/errors.js'
import type { MemberContext } from '../runtime/context.js'

const LEAVE_POLL_MS = 5
/** A member that leaves waits no longer for its durable sends if none has settled for this long. */
const LEAVE_STALL_MS = 2_500

/** The signal of a durable send has aborted when it was too late to withdraw the message. */
export class AbortedInFlight extends TuttiError {
  constructor(signal: AbortSignal) {
    const message = '`send` was cancelled by its AbortSignal before the message was durable. It may still be delivered'
    super('ERR_TUTTI_ABORTED', message, { cause: signal.reason })
  }
}

/** The application's sends that resolve only when their message is durable. */
export class DurableSends {
  readonly #context: MemberContext
  readonly #confirm: () => Promise<void>
  #unsettled = 0

  /** @param confirm  resolves when the messages of this member that it has delivered so far are durable */
  constructor(context: MemberContext, confirm: () => Promise<void>) {
    this.#context = context
    this.#confirm = confirm
  }

  get isEmpty(): boolean {
    return this.#unsettled === 0
  }

  /** @param sending  resolves when the message is safe, and rejects if `signal` withdraws it from the queue */
  add<Result>(sending: Result | Promise<Result>, signal: AbortSignal | undefined): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    // The microtask lets the error of a withdrawn message come first.
    const detach = onAbort(signal, () => queueMicrotask(() => reject(new AbortedInFlight(signal!))))
    const settle = async (): Promise<void> => {
      this.#unsettled++
      try {
        const sent = await sending
        await this.#confirm()
        resolve(sent)
      } catch (error) {
        reject(error)
      }
      this.#unsettled--
      detach()
    }
    void settle()
    return promise
  }

  /** Delays a member that leaves, because the voters confirm its messages only while it is in their view. */
  leave(done: () => void): void {
    const poll = (before: number, stalledMs: number): void => {
      const { engine, clock, driver } = this.#context
      const left = this.#unsettled
      if (left === 0) return done()
      const isHopeless = stalledMs >= LEAVE_STALL_MS || engine.status.blocker(clock.now())?.reason === 'no-quorum'
      if (isHopeless) done()
      else driver.after(LEAVE_POLL_MS, () => poll(left, left === before ? stalledMs + LEAVE_POLL_MS : 0))
    }
    poll(0, 0)
  }
}
