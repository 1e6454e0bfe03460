import { type ErrorCode, TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import { ReceivedBytes } from '../requests/request.js'

export interface CallOptions {
  /** Which answers the call waits for. Default: 'majority'. */
  answer?: 'first' | 'all' | 'majority' | undefined
  /**
   * For 'majority': the number of replicas that you run. An answer needs more than half of that number, even if fewer
   * are present. Default: 2, so that at least two replicas must agree.
   */
  electorateMin?: number | undefined
  /** Whether the request is a safe message. Default: true. Use false only for reads. */
  safe?: boolean | undefined
  /** Ends the wait. A request that is on its way still runs. */
  signal?: AbortSignal | undefined
}

export interface AnswerOptions {
  /** Removes the handler. */
  signal?: AbortSignal | undefined
}

export type CallHandler = (request: CallRequest) => Uint8Array | string | PromiseLike<Uint8Array | string>

/** A call, as a handler receives it. */
export class CallRequest extends ReceivedBytes {
  /** Position in the total order; the same at every replica. */
  readonly index: number
  /** Aborts when the answer can no longer count: the handler was removed, or this member is out of the group. */
  readonly signal: AbortSignal

  /** @internal */
  constructor(from: Member, data: Buffer, index: number, signal: AbortSignal) {
    super(from, data)
    this.index = index
    this.signal = signal
  }
}

/** What one replica has returned, or why it has failed. */
export type Answer =
  | { readonly from: Member; readonly data: Buffer; readonly error?: undefined }
  | { readonly from: Member; readonly data?: undefined; readonly error: TuttiError }

/** How the electorate has voted on a reply. */
export interface Tally {
  readonly agreed: readonly Member[]
  /** The members that returned other bytes, or whose handlers threw. */
  readonly disagreed: readonly Member[]
  readonly missing: readonly Member[]
}

/** The answer that has won a call, with the tally at that moment. */
export class CallReply extends ReceivedBytes implements Tally {
  /** Position of the request in the total order. */
  readonly index: number
  /** The members that had a handler at that position. */
  readonly electorate: readonly Member[]
  readonly agreed: readonly Member[]
  readonly disagreed: readonly Member[]
  readonly missing: readonly Member[]
  /** The tally once every replica has answered or left. Never rejects. */
  readonly final: Promise<Tally>

  /** @internal */
  constructor(data: Buffer, index: number, electorate: readonly Member[], tally: Tally, final: Promise<Tally>) {
    super(tally.agreed[0], data)
    this.index = index
    this.electorate = electorate
    this.agreed = tally.agreed
    this.disagreed = tally.disagreed
    this.missing = tally.missing
    this.final = final
  }
}

/** The error of a call to which the replicas' answers give no result. */
export class CallError extends TuttiError {
  /** The answers that had arrived. */
  readonly answers: readonly Answer[]

  /** @internal */
  constructor(code: ErrorCode, message: string, answers: readonly Answer[], options?: { cause: unknown }) {
    super(code, message, options)
    this.answers = answers
  }
}
