// Rule T2 is defined in docs/internals/commit.md.

import { abortable, aborted, onAbort } from '../../base/async.js'
import { TuttiError } from '../../base/errors.js'
import type { Abort, Decision } from '../../protocol/commit/decision.js'
import type { OperationOf } from '../../protocol/commit/table.js'
import type { ChangeOrigin } from '../machines/contract.js'
import type { CommitHost } from './host.js'
import { type Committed, TransactionError } from './types.js'

/**
 * Later transactions wait while this many bytes of parts are on their way, because this member's votes follow in the
 * same lane.
 */
const WINDOW_BYTES = 1_048_576

/** How long a cancelled call waits for its outcome, which needs a quorum. */
const CANCEL_MS_MAX = 2_000

export interface CallerOutput {
  /** Returns false if there is no open session. */
  begin(operation: OperationOf<'begin'>): boolean
  cancel(id: string): void
}

interface Call {
  /** Undefined once it is sent. */
  unsent: OperationOf<'begin'> | undefined
  readonly signal: AbortSignal | undefined
  /** The application has chosen the id, so other calls may have it too. */
  readonly isChosen: boolean
  readonly detach: () => void
  readonly promise: Promise<Committed>
  readonly resolve: (committed: Committed) => void
  readonly reject: (error: TuttiError) => void
}

/** The transactions that this member has called, until their outcomes. */
export class TransactionCaller {
  readonly #host: CommitHost
  readonly #output: CallerOutput
  readonly #calls = new Map<string, Call>()
  /** The calls that are not sent yet, and that no earlier send of this member holds up. */
  readonly #ready = new Set<Call>()
  /** By id: the size of the parts that are sent and not delivered. */
  readonly #onTheirWay = new Map<string, number>()
  #bytesOnTheirWay = 0
  /** The generated ids that this session has sent and that the table does not have yet. Their calls may have ended. */
  readonly #undelivered = new Set<string>()

  constructor(host: CommitHost, output: CallerOutput) {
    this.#host = host
    this.#output = output
  }

  get size(): number {
    return this.#calls.size
  }

  has(id: string): boolean {
    return this.#calls.has(id)
  }

  call(begin: OperationOf<'begin'>, signal: AbortSignal | undefined): Promise<Committed> {
    const id = begin[1]
    const isChosen = begin[5] === true
    const running = isChosen ? this.#calls.get(id) : undefined
    if (running !== undefined) return abortable(running.promise, signal)
    const { promise, resolve, reject } = Promise.withResolvers<Committed>()
    const forget = onAbort(signal, () => this.#cancel(id))
    // A participant may await a send of its own.
    const end = this.#host.channel.readAhead.duringWait()
    const detach = (): void => {
      forget()
      end()
    }
    const call: Call = { unsent: begin, signal, isChosen, detach, promise, resolve, reject }
    this.#calls.set(id, call)
    if (signal?.aborted) this.#cancel(id)
    else
      this.#host.channel.afterQueued(() => {
        if (this.#calls.get(id) === call) this.#ready.add(call)
        this.resume()
      })
    return promise
  }

  /** The table has the transaction. */
  onBegun(id: string): void {
    this.#undelivered.delete(id)
    this.#onArrived(id)
    this.resume()
  }

  isCancelled(id: string): boolean {
    return this.#calls.get(id)?.signal?.aborted === true
  }

  onDecided(id: string, decision: Decision, { index, token }: ChangeOrigin): void {
    if (decision === 'committed') this.#take(id)?.resolve({ id, index, token })
    else this.#abort(id, decision)
  }

  onRejected(id: string, missing: readonly string[]): void {
    this.#undelivered.delete(id)
    const remedy =
      'A participant must be in the view, and must have opened these transactions. Call waitFor() to wait for that'
    this.#take(id)?.reject(
      new TuttiError('ERR_TUTTI_NOT_MEMBER', `no participant is named ${missing.join(', ')}. ${remedy}`),
    )
    this.resume()
  }

  fail(error: TransactionError): void {
    this.#take(error.id)?.reject(error)
  }

  /** Sends the calls that wait, as far as the session and the window allow. */
  resume(): void {
    for (const call of this.#ready) {
      const [, id, , , parts] = call.unsent!
      if (this.#bytesOnTheirWay >= WINDOW_BYTES || !this.#output.begin(call.unsent!)) return
      call.unsent = undefined
      this.#ready.delete(call)
      if (!call.isChosen) this.#undelivered.add(id)
      this.#onTheirWay.set(id, parts.length)
      this.#bytesOnTheirWay += parts.length
    }
  }

  /** The session has ended. Rejects the calls that it had sent, and returns the ids that no call can use again. */
  abandon(): string[] {
    const sent = [...this.#calls].filter(([, { unsent }]) => unsent === undefined)
    const problem =
      'had no outcome when this member was separated from the group. ' +
      'Call outcome(error.id) to find out whether it committed'
    for (const [id] of sent) this.fail(new TransactionError('ERR_TUTTI_FATE_UNKNOWN', id, problem))
    const ids = new Set([...this.#undelivered, ...sent.flatMap(([id, { isChosen }]) => (isChosen ? [] : id))])
    this.#undelivered.clear()
    return [...ids]
  }

  close(error: TuttiError): void {
    this.abandon()
    for (const id of this.#calls.keys()) this.#take(id)!.reject(error)
  }

  #onArrived(id: string): void {
    this.#bytesOnTheirWay -= this.#onTheirWay.get(id) ?? 0
    this.#onTheirWay.delete(id)
  }

  #cancel(id: string): void {
    const call = this.#calls.get(id)!
    // T2: the last yes may be on its way, so only the table can tell the outcome.
    if (call.unsent === undefined) this.#requestAbort(id, call)
    // An earlier call with this id may have committed.
    else if (call.isChosen) this.#take(id)!.reject(aborted(call.signal!))
    else this.#abort(id, ['cancelled', this.#host.context.self.name, ''])
  }

  #requestAbort(id: string, call: Call): void {
    this.#output.cancel(id)
    this.#host.context.driver.after(CANCEL_MS_MAX, () => {
      if (this.#calls.get(id) !== call) return
      const problem =
        `had no outcome ${CANCEL_MS_MAX} ms after its AbortSignal. ` +
        'Call outcome(error.id) to find out whether it committed'
      this.fail(new TransactionError('ERR_TUTTI_FATE_UNKNOWN', id, problem, undefined, call.signal!.reason))
      this.resume()
    })
  }

  #abort(id: string, abort: Abort): void {
    const call = this.#take(id)
    if (call === undefined) return
    const [reason, by, detail] = abort
    const problem = {
      refused: `was refused by ${by}: ${detail}`,
      left: `aborted because ${by} left`,
      cancelled: 'was cancelled by its AbortSignal',
    }[reason]
    const cause = reason === 'refused' ? new Error(detail) : reason === 'cancelled' ? call.signal?.reason : undefined
    call.reject(new TransactionError('ERR_TUTTI_TRANSACTION', id, problem, { reason, by }, cause))
  }

  #take(id: string): Call | undefined {
    const call = this.#calls.get(id)
    this.#calls.delete(id)
    this.#onArrived(id)
    if (call !== undefined) this.#ready.delete(call)
    call?.detach()
    return call
  }
}
