import { NOTHING, onAbort } from '../base/async.js'
import { TuttiError } from '../base/errors.js'
import type { MemberContext } from '../runtime/context.js'
import type { SendOutcome } from '../runtime/send-outcome.js'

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

/** What a durable send reports to `DurableSends`. */
interface Progress {
  onSafe(send: DurableSend<unknown>, index: number | undefined): void
  onSettled(): void
}

interface Round {
  /** As in `SendOutcome`. */
  readonly index: number | undefined
  readonly sends: DurableSend<unknown>[]
}

/** Resolves when this member's messages up to `index` are durable. Undefined: all that it has delivered so far. */
type Confirm = (index: number | undefined) => Promise<void>

/** The outcome of a safe send. It holds the result back until the message is durable. */
class DurableSend<Result> implements SendOutcome<Result> {
  readonly #progress: Progress
  /** Undefined once it has been called. */
  #outcome: SendOutcome<Result> | undefined
  #result: Result | undefined
  #detach = NOTHING

  constructor(progress: Progress, outcome: SendOutcome<Result>) {
    this.#progress = progress
    this.#outcome = outcome
  }

  /**
   * Lets the signal end the caller's wait. Call this after the send is queued: if the signal can still withdraw the
   * message, the queue's error then comes first.
   */
  endOnAbort(signal: AbortSignal): void {
    this.#detach = onAbort(signal, () => queueMicrotask(() => this.#take()?.reject(new AbortedInFlight(signal))))
  }

  resolve(result: Result, index?: number): void {
    this.#result = result
    this.#progress.onSafe(this, index)
  }

  reject(error: unknown): void {
    this.#progress.onSettled()
    this.#take()?.reject(error)
  }

  /** The message is durable. */
  settle(): void {
    this.#progress.onSettled()
    this.#take()?.resolve(this.#result!)
  }

  #take(): SendOutcome<Result> | undefined {
    const outcome = this.#outcome
    this.#outcome = undefined
    this.#detach()
    return outcome
  }
}

/**
 * The application's sends that resolve only when their message is durable. Those that one delivery makes safe are a
 * round, which waits for one confirmation.
 */
export class DurableSends {
  readonly #context: MemberContext
  readonly #confirm: Confirm
  #unsettled = 0
  /** The round that is being collected. */
  #round: Round | undefined
  readonly #progress: Progress = {
    onSafe: (send, index) => {
      if (this.#round !== undefined && this.#round.index === index) this.#round.sends.push(send)
      else void this.#confirmRound({ index, sends: [send] })
    },
    onSettled: () => {
      this.#unsettled--
    },
  }

  constructor(context: MemberContext, confirm: Confirm) {
    this.#context = context
    this.#confirm = confirm
  }

  get isEmpty(): boolean {
    return this.#unsettled === 0
  }

  /** Returns the outcome to pass to a safe send. It calls `outcome` when the message is durable, or has failed. */
  add<Result>(outcome: SendOutcome<Result>): DurableSend<Result> {
    this.#unsettled++
    return new DurableSend(this.#progress, outcome)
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

  async #confirmRound(round: Round): Promise<void> {
    this.#round = round
    // The other sends of this turn are resolved in the current microtask.
    await undefined
    if (this.#round === round) this.#round = undefined
    try {
      await this.#confirm(round.index)
    } catch (error) {
      for (const send of round.sends) send.reject(error)
      return
    }
    for (const send of round.sends) send.settle()
  }
}
