import type { Member } from '../../base/types.js'
import { type Answer, CallError, type Tally } from './types.js'

/** Counts the answers to one call. */
export class AnswerVote {
  /** The electorate never shrinks: otherwise two wrong replicas of five would win when two correct ones crash. */
  readonly electorate: readonly Member[]
  /** The answers by incarnation. Null if that member will not answer. */
  readonly #answers = new Map<string, Answer | null>()
  readonly #candidates: { readonly data: Buffer; votes: number }[] = []

  constructor(electorate: readonly Member[]) {
    this.electorate = electorate
  }

  /** Returns whether the answer counts: only the first one of each elector does. */
  cast(incarnation: string, answer: Answer | null): boolean {
    if (this.#answers.has(incarnation) || !this.electorate.some(member => member.incarnation === incarnation))
      return false
    this.#answers.set(incarnation, answer)
    if (answer?.data === undefined) return true
    const candidate = this.#candidates.find(({ data }) => data.equals(answer.data))
    if (candidate === undefined) this.#candidates.push({ data: answer.data, votes: 1 })
    else candidate.votes++
    return true
  }

  get isComplete(): boolean {
    return this.#answers.size === this.electorate.length
  }

  get awaited(): Member[] {
    return this.electorate.filter(({ incarnation }) => !this.#answers.has(incarnation))
  }

  /** In order of seniority. */
  get answers(): Answer[] {
    return this.electorate.flatMap(({ incarnation }) => this.#answers.get(incarnation) ?? [])
  }

  /** Like `all` and `majority`, it returns undefined while the result is open. */
  first(): Buffer | CallError | undefined {
    return this.#candidates[0]?.data ?? (this.isComplete ? this.#failure() : undefined)
  }

  all(): Answer[] | CallError | undefined {
    if (!this.isComplete) return undefined
    return this.answers.length > 0 ? this.answers : this.#failure()
  }

  majority(electorateMin: number): Buffer | CallError | undefined {
    const size = Math.max(this.electorate.length, electorateMin)
    const needed = Math.floor(size / 2) + 1
    const winner = this.#candidates.find(({ votes }) => votes >= needed)
    if (winner !== undefined) return winner.data
    const { answers } = this
    const thrown = answers.filter(hasThrown).length
    if (thrown >= needed || this.electorate.length === 0) return this.#failure()
    const best = Math.max(thrown, ...this.#candidates.map(({ votes }) => votes))
    if (best + this.awaited.length >= needed) return undefined
    const absent = size - this.electorate.length
    const remedy = `Start more replicas, or pass electorateMin: ${this.electorate.length} if you run no more than that`
    const shortfall = absent > 0 ? `. Too few members have a handler (${absent} short of electorateMin). ${remedy}` : ''
    const ballots = this.electorate.map(member => `${member.name} ${this.#describe(member)}`).join(', ')
    return new CallError(
      'ERR_TUTTI_NO_MAJORITY',
      `no answer can get ${needed} of ${size} votes: ${ballots}${shortfall}`,
      answers,
    )
  }

  tally(winner: Buffer): Tally {
    const tally: Record<keyof Tally, Member[]> = { agreed: [], disagreed: [], missing: [] }
    for (const member of this.electorate) {
      const answer = this.#answers.get(member.incarnation)
      if (answer && dissents(answer, winner)) tally.disagreed.push(member)
      else tally[answer?.data ? 'agreed' : 'missing'].push(member)
    }
    return tally
  }

  #describe({ incarnation }: Member): string {
    const answer = this.#answers.get(incarnation)
    if (answer === undefined) return 'has not answered yet'
    if (answer === null) return 'has left'
    if (answer.data === undefined) return hasThrown(answer) ? 'threw' : 'is overloaded'
    return `gave answer ${1 + this.#candidates.findIndex(({ data }) => data.equals(answer.data))}`
  }

  #failure(): CallError {
    const { answers, electorate } = this
    if (electorate.length === 0)
      return new CallError('ERR_TUTTI_NO_LISTENER', 'no member has a handler for calls: add one with answer(…)', [])
    const cause = (answers.find(hasThrown) ?? answers[0])?.error
    if (cause !== undefined) return new CallError(cause.code, `the call failed: ${cause.message}`, answers, { cause })
    return new CallError('ERR_TUTTI_FATE_UNKNOWN', 'all replicas left before answering; the request may have run', [])
  }
}

const hasThrown = ({ error }: Answer): boolean => error?.code === 'ERR_TUTTI_ANSWER'

export const dissents = (answer: Answer, winner: Buffer): boolean =>
  answer.data === undefined ? hasThrown(answer) : !answer.data.equals(winner)
