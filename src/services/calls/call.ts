import type { Member } from '../../base/types.js'
import { type Answer, CallError, type CallOptions, CallReply, type Tally } from './types.js'
import { AnswerVote, dissents } from './vote.js'

/** A lone replica has nobody to outvote it, so it is no majority. */
const ELECTORATE_MIN = 2

export type DissentListener = (answer: Answer, reply: CallReply) => void

/** One call at its caller. It outlives its result, because a wrong answer can arrive after the majority. */
export class Call {
  readonly result = Promise.withResolvers<CallReply | Answer[]>()
  readonly options: CallOptions
  readonly startMs: number
  /** Undefined until the request is delivered here. */
  vote: AnswerVote | undefined
  hasResult = false
  readonly #onDissent: DissentListener
  readonly #final = Promise.withResolvers<Tally>()
  /** Answers that have overtaken the request, by incarnation. */
  readonly #early = new Map<string, Answer | null>()
  #index = 0
  #won: { readonly data: Buffer; readonly reply: CallReply } | undefined

  constructor(options: CallOptions, startMs: number, onDissent: DissentListener) {
    this.options = options
    this.startMs = startMs
    this.#onDissent = onDissent
  }

  /** Whether no further answer matters. */
  get isOver(): boolean {
    return this.hasResult && (this.#won === undefined || this.vote!.isComplete)
  }

  onDelivered(index: number, electorate: readonly Member[]): void {
    this.#index = index
    this.vote = new AnswerVote(electorate)
    for (const [incarnation, answer] of this.#early) this.vote.cast(incarnation, answer)
    this.#decide(this.vote)
  }

  /** @param answer  null if that member will not answer */
  cast(incarnation: string, answer: Answer | null): void {
    if (this.vote === undefined) return void this.#early.set(incarnation, answer)
    if (!this.vote.cast(incarnation, answer)) return
    if (!this.hasResult) this.#decide(this.vote)
    else if (answer !== null) this.#reportDissent(answer)
  }

  fail(error: unknown): void {
    this.hasResult = true
    this.result.reject(error)
  }

  /** Stops counting. */
  end(): void {
    if (this.#won !== undefined) this.#final.resolve(this.vote!.tally(this.#won.data))
  }

  #decide(vote: AnswerVote): void {
    const { answer = 'majority', electorateMin = ELECTORATE_MIN } = this.options
    const result = vote[answer](electorateMin)
    if (result === undefined) return
    if (result instanceof CallError) return this.fail(result)
    this.hasResult = true
    if (Array.isArray(result)) return this.result.resolve(result)
    // The application may change its copy, while later answers are compared with the original.
    const copy = Buffer.from(result)
    const reply = new CallReply(copy, this.#index, [...vote.electorate], vote.tally(result), this.#final.promise)
    this.#won = { data: result, reply }
    this.result.resolve(reply)
    for (const answer of vote.answers) this.#reportDissent(answer)
  }

  #reportDissent(answer: Answer): void {
    if (this.#won !== undefined && this.options.answer !== 'first' && dissents(answer, this.#won.data))
      this.#onDissent(answer, this.#won.reply)
  }
}
