// Rules such as T4 are defined in docs/internals/commit.md.

import { inspect } from 'node:util'
import { describeThrown, TuttiError } from '../../base/errors.js'
import type { Outcome } from '../../protocol/commit/decision.js'
import type { MemberContext } from '../../runtime/context.js'
import { unpackState } from '../msgpack/index.js'
import type { HandlerOrder, HandlerPlace } from './handler-order.js'
import { HeuristicError, type Participant, type Transaction } from './types.js'

const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 5_000
const DETAIL_LENGTH_MAX = 200

export interface ResourceListener {
  /** The resource has voted: yes, unless there is a refusal. */
  onVote(id: string, refusal: string | undefined): void
  onDone(id: string): void
  /** The resource has ended the part against the outcome. */
  onDeviated(id: string, outcome: Outcome, detail: string): void
}

/** Creates its signal on demand, because that costs more than the rest of a transaction. */
class Handle implements Transaction {
  readonly id: string
  readonly scope: string
  #controller: AbortController | undefined
  #ending: string | undefined

  constructor(id: string, scope: string) {
    this.id = id
    this.scope = scope
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#ending !== undefined) this.end(this.#ending)
    }
    return this.#controller.signal
  }

  end(why: string): void {
    this.#ending ??= why
    this.#controller?.abort(new TuttiError('ERR_TUTTI_ABORTED', why))
  }
}

/** This member's share of one transaction. */
interface Branch {
  readonly tx: Handle
  /** When `prepare` times out; undefined if none is awaited. */
  deadlineMs: number | undefined
  outcome: Outcome | undefined
  /** The branch's latest place in the order of handlers. */
  place: HandlerPlace | undefined
}

/** Runs a participant's handlers. It outlives exclusions, because the resource keeps its parts meanwhile (T4). */
export class ResourceManager {
  /** By id, until `commit` or `abort` has resolved. */
  readonly branches = new Map<string, Branch>()
  /** Ids for which another side of a partition has the opposite outcome. The resource cannot take its own back. */
  readonly conflicts = new Set<string>()
  readonly #participant: Participant
  readonly #scope: string
  readonly #prepareMsMax: number
  readonly #order: HandlerOrder
  readonly #context: MemberContext
  readonly #listener: ResourceListener
  #isClosed = false

  constructor(
    participant: Participant,
    scope: string,
    prepareMsMax: number,
    order: HandlerOrder,
    context: MemberContext,
    listener: ResourceListener,
  ) {
    this.#participant = participant
    this.#scope = scope
    this.#prepareMsMax = prepareMsMax
    this.#order = order
    this.#context = context
    this.#listener = listener
  }

  /** @param parts  the packed list in which this member's part has that rank */
  prepare(id: string, parts: Uint8Array, rank: number): void {
    const branch = this.#add(id)
    branch.deadlineMs = this.#context.clock.now() + this.#prepareMsMax
    this.#context.driver.schedule(this.#prepareMsMax, this.#expire)
    if (this.#order.first === undefined) void this.#prepare(branch, parts, rank)
    else branch.place = this.#order.add(id, () => this.#prepare(branch, parts, rank))
  }

  finish(id: string, outcome: Outcome): void {
    if (this.conflicts.has(id) && !this.branches.has(id)) return this.#listener.onDone(id)
    const branch = this.branches.get(id) ?? this.#add(id)
    if (branch.outcome !== undefined) return
    branch.outcome = outcome
    if (outcome === 'aborted') branch.tx.end('the transaction has aborted')
    if (branch.deadlineMs !== undefined && this.#leaveOrder(branch)) branch.deadlineMs = undefined
    // T10: `abort` must not overtake a running `prepare`.
    if (branch.deadlineMs === undefined) void this.#run(branch, outcome === 'committed' ? 'commit' : 'abort')
  }

  /** A part without a vote cannot commit, so it need not wait for the member's return. */
  close(): void {
    this.#isClosed = true
    for (const [id, { deadlineMs }] of this.branches) if (deadlineMs !== undefined) this.finish(id, 'aborted')
    for (const branch of this.branches.values()) this.#leaveOrder(branch)
  }

  abortHandlers(): void {
    for (const { tx } of this.branches.values()) tx.end('this member has ended')
  }

  #add(id: string): Branch {
    const branch: Branch = {
      tx: new Handle(id, this.#scope),
      deadlineMs: undefined,
      outcome: undefined,
      place: undefined,
    }
    this.branches.set(id, branch)
    return branch
  }

  async #prepare(branch: Branch, parts: Uint8Array, rank: number): Promise<void> {
    let refusal: string | undefined
    try {
      // T7: the vote follows the handler.
      const result = this.#participant.prepare(unpackState<unknown[]>(parts)[rank], branch.tx)
      if ((isPending(result) ? await result : result) === false) refusal = 'prepare returned false'
    } catch (error) {
      refusal = describeThrown(error, textOf).slice(0, DETAIL_LENGTH_MAX)
    }
    if (branch.deadlineMs !== undefined) this.#onPrepared(branch, refusal)
    // The handler has overrun its limit, and may have taken the part after `abort`.
    else if (branch.outcome !== undefined || this.#isClosed) void this.#run(branch, 'abort')
  }

  #onPrepared(branch: Branch, refusal: string | undefined): void {
    branch.deadlineMs = undefined
    if (branch.outcome === undefined) this.#listener.onVote(branch.tx.id, refusal)
    else void this.#run(branch, 'abort')
  }

  async #run(branch: Branch, handler: 'commit' | 'abort', retryMs = RETRY_MS_MIN): Promise<void> {
    const { id } = branch.tx
    try {
      // T9: *done* follows the handler.
      const result = this.#participant[handler](branch.tx)
      if (isPending(result)) {
        this.#holdUp(branch, handler)
        await result
      }
    } catch (cause) {
      // The text may quote a part, and end up in a terminal.
      const text = describeThrown(cause, textOf).replace(/\p{Cc}/gu, ' ')
      if (cause instanceof HeuristicError) {
        this.#end(branch)
        return this.#listener.onDeviated(id, branch.outcome ?? 'aborted', text.slice(0, DETAIL_LENGTH_MAX))
      }
      this.#holdUp(branch, handler)
      const problem = `${handler} of transaction ${id} threw, and is repeated until it succeeds: ${text}`
      if (retryMs === RETRY_MS_MIN)
        this.#context.reporter.alert(new TuttiError('ERR_TUTTI_LISTENER', problem, { cause }))
      return this.#context.driver.after(retryMs, () => {
        if (!this.#isClosed) void this.#run(branch, handler, Math.min(2 * retryMs, RETRY_MS_MAX))
      })
    }
    this.#end(branch)
    this.#listener.onDone(id)
  }

  #holdUp(branch: Branch, handler: 'commit' | 'abort'): void {
    if (handler === 'commit' && !this.#isClosed && branch.place?.isOver !== false)
      branch.place = this.#order.add(branch.tx.id)
  }

  /** Returns whether the branch had a waiting `prepare` or an unfinished commit. */
  #leaveOrder({ place }: Branch): boolean {
    if (place === undefined || place.isOver) return false
    this.#order.remove(place)
    return true
  }

  #end(branch: Branch): void {
    this.branches.delete(branch.tx.id)
    this.#leaveOrder(branch)
  }

  /** T11. Deadlines are in the order of the branches, so one timer serves all. */
  readonly #expire = (): void => {
    const nowMs = this.#context.clock.now()
    const limit = `more than ${this.#prepareMsMax} ms (prepareMsMax)`
    for (const branch of this.branches.values()) {
      if (branch.deadlineMs === undefined) continue
      if (branch.deadlineMs > nowMs)
        return this.#context.driver.schedule(Math.ceil(branch.deadlineMs - nowMs), this.#expire)
      const awaited = this.#order.first?.id
      const why = this.#leaveOrder(branch)
        ? `prepare waited ${limit} for the commit of transaction ${awaited}`
        : `prepare took ${limit}`
      branch.tx.end(why)
      this.#onPrepared(branch, why)
    }
  }
}

/** A handler that returns no promise has finished, and so never makes a `prepare` wait. */
const isPending = (result: unknown): boolean => typeof (result as PromiseLike<unknown> | undefined)?.then === 'function'

/** A handler can throw any value, including one that `String` rejects. */
function textOf(error: unknown): string {
  // A failed connection to a host with several addresses has its reasons only in `errors`.
  if (error instanceof AggregateError && error.message === '') return error.errors.map(textOf).join(', ')
  const message = error instanceof Error ? error.message || error.name : error
  return typeof message === 'string' ? message : inspect(message)
}
