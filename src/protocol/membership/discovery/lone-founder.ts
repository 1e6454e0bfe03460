import type { Endpoint } from '../../../base/types.js'
import { toHex } from '../../../wire/bytes.js'
import type { tutti } from '../../../wire/generated/control.js'

/** Keeps a long failure timeout from holding up the end of every program that runs alone on purpose. */
const ANSWER_MS_MAX = 1_500

/**
 * A new process that has founded a group, and has had no other member yet.
 *
 * The search for a group is shorter than the failure timeout, so that a first member starts quickly. A founder can
 * therefore overlook a healthy group:
 * 1. The only member of that group is busy for 400 ms.
 * 2. A script searches for 300 ms, founds a group, sends a message to itself, and leaves.
 * 3. The busy member reads the script's request to join, and answers it.
 *
 * That late answer is the only sign that the message has missed its receiver. So a founder that has sent anything keeps
 * its sockets open until the answer is overdue, and the application is warned if one arrives.
 */
export class LoneFounder {
  /** A member of another group that has answered. */
  overlooked: Endpoint | undefined
  /** Until when a leaver waits for an answer. */
  readonly answerByMs: number
  readonly #incarnation: string
  /** Until when an answer counts as one to the search. The answer to a request for a merge looks the same. */
  #countsUntilMs = Number.POSITIVE_INFINITY

  constructor(incarnation: string, searchedFromMs: number, failureTimeoutMs: number) {
    this.#incarnation = incarnation
    this.answerByMs = searchedFromMs + Math.min(failureTimeoutMs, ANSWER_MS_MAX)
  }

  /** This member asks another group for a merge. That group may be younger, or may have been behind a partition. */
  onMergeRequested(): void {
    this.#countsUntilMs = this.answerByMs
  }

  /** Notes a Wait or a refusal. An invitation names no joiner, but a Wait accompanies each one. */
  onAnswer({ incarnation }: Pick<tutti.Wait.$Properties, 'incarnation'>, from: Endpoint, nowMs: number): void {
    if (nowMs < this.#countsUntilMs && incarnation && toHex(incarnation) === this.#incarnation)
      this.overlooked = { address: from.address, port: from.port }
  }
}
