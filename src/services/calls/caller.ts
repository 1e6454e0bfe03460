import { aborted, onAbort } from '../../base/async.js'
import { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { REQUEST } from '../../runtime/traffic.js'
import type { Call } from './call.js'
import { type AnswerPayload, AnswerStatus, bufferOf } from './payload.js'
import type { Answer } from './types.js'

/** Bounds on the requests of one channel that are sent and have no result. Later calls wait. */
const WINDOW_CALLS = 256
const WINDOW_BYTES = 4 * 1_048_576
/** Bounds on the calls that have a result and still count late answers. Beyond them, the oldest stops counting. */
const DECIDED_MAX = 10_000
const DECIDED_BYTES_MAX = 64 * 1_048_576

/**
 * The calls of one channel that have no result. Each channel has its own window, so that handlers can call other
 * channels.
 */
interface CallWindow {
  /** The calls that wait, each with its request. */
  readonly waiting: Map<Entry, Uint8Array>
  readonly sent: Set<Entry>
  sentBytes: number
}

interface Entry {
  readonly id: number
  readonly tag: number
  readonly call: Call
  readonly window: CallWindow
  readonly requestBytes: number
  answerBytes: number
}

/** The calls of this member: it sends their requests in order, and passes them their answers. */
export class Caller {
  readonly #channel: ServiceChannel
  readonly #waitingMax: number
  readonly #maySend: () => boolean
  readonly #windows = new Map<number, CallWindow>()
  /** By id, oldest first. */
  readonly #open = new Map<number, Entry>()
  readonly #decided = new Map<number, Entry>()
  #decidedBytes = 0

  constructor(channel: ServiceChannel, waitingMax: number, maySend: () => boolean) {
    this.#channel = channel
    this.#waitingMax = waitingMax
    this.#maySend = maySend
  }

  /** The oldest call without a result. */
  get oldest(): Call | undefined {
    return this.#open.values().next().value?.call
  }

  add(id: number, tag: number, request: Uint8Array, call: Call): Call['result']['promise'] {
    const window: CallWindow = this.#windows.get(tag) ?? { waiting: new Map(), sent: new Set(), sentBytes: 0 }
    const entry: Entry = { id, tag, call, window, requestBytes: request.length, answerBytes: 0 }
    this.#windows.set(tag, window)
    this.#open.set(id, entry)
    window.waiting.set(entry, request)
    this.#pump(window)
    if (window.waiting.size > this.#waitingMax) {
      const problem = `${this.#waitingMax} calls are already waiting. Await some, or raise limits.waitingSendsMax`
      this.#fail(entry, new TuttiError('ERR_TUTTI_OVERFLOW', problem))
    }
    const { signal } = call.options
    const detach = onAbort(signal, () => this.#fail(entry, aborted(signal!)))
    const end = this.#channel.readAhead.during({
      behind: 'told',
      awaits: member => call.vote?.awaited.some(({ incarnation }) => incarnation === member) ?? false,
      reject: error => this.#fail(entry, error),
    })
    return call.result.promise.finally(() => {
      detach()
      end()
    })
  }

  pump(): void {
    for (const window of this.#windows.values()) this.#pump(window)
  }

  onDelivered(id: number, index: number, electorate: readonly Member[]): void {
    const entry = this.#open.get(id)
    if (entry === undefined) return
    entry.call.onDelivered(index, electorate)
    this.#advance(entry)
  }

  onAnswer(from: Member, payload: AnswerPayload): void {
    const entry = this.#open.get(payload.id) ?? this.#decided.get(payload.id)
    if (entry === undefined) return
    entry.answerBytes += payload.data.length
    if (this.#decided.has(entry.id)) this.#decidedBytes += payload.data.length
    entry.call.cast(from.incarnation, answerOf(from, payload))
    this.#advance(entry)
  }

  /** That member will not answer the requests that have been delivered. */
  onLost(incarnation: string): void {
    for (const entry of [...this.#decided.values(), ...this.#open.values()]) {
      if (entry.call.vote === undefined) continue
      entry.call.cast(incarnation, null)
      this.#advance(entry)
    }
  }

  /** No answer reaches this member any more. Calls that are not sent yet wait for its next incarnation. */
  abandon(): void {
    const problem = 'this member left the group before the call had a result; the request may have run'
    for (const { sent } of this.#windows.values())
      for (const entry of sent) this.#fail(entry, new TuttiError('ERR_TUTTI_FATE_UNKNOWN', problem))
    for (const entry of this.#decided.values()) this.#forget(entry)
  }

  /** Rejects the calls of one channel, or all calls. */
  reject(error: unknown, tag?: number): void {
    // Newest first, so that no waiting call is sent in the place of a rejected one.
    for (const entry of [...this.#open.values()].reverse())
      if (tag === undefined || entry.tag === tag) this.#fail(entry, error)
  }

  #pump(window: CallWindow): void {
    for (const [entry, request] of window.waiting) {
      if (window.sent.size >= WINDOW_CALLS || window.sentBytes >= WINDOW_BYTES || !this.#maySend()) return
      const { safe = true, signal } = entry.call.options
      // Calls can share a signal, whose listener for this one has yet to run.
      if (signal?.aborted) return
      window.waiting.delete(entry)
      window.sent.add(entry)
      window.sentBytes += entry.requestBytes
      this.#channel.multicast(request, { safe, signal, traffic: REQUEST }).catch(error => this.#fail(entry, error))
    }
  }

  #fail(entry: Entry, error: unknown): void {
    entry.call.fail(error)
    this.#advance(entry)
  }

  #advance(entry: Entry): void {
    const { id, call, window } = entry
    if (call.hasResult && this.#open.delete(id)) {
      this.#decided.set(id, entry)
      this.#decidedBytes += entry.answerBytes
      window.waiting.delete(entry)
      if (window.sent.delete(entry)) window.sentBytes -= entry.requestBytes
      if (window.waiting.size + window.sent.size === 0) this.#windows.delete(entry.tag)
      this.#pump(window)
    }
    if (call.isOver) this.#forget(entry)
    while (this.#decided.size > DECIDED_MAX || this.#decidedBytes > DECIDED_BYTES_MAX)
      this.#forget(this.#decided.values().next().value!)
  }

  #forget({ id, call, answerBytes }: Entry): void {
    if (!this.#decided.delete(id)) return
    this.#decidedBytes -= answerBytes
    call.end()
  }
}

function answerOf(from: Member, { status, data }: AnswerPayload): Answer | null {
  switch (status) {
    case AnswerStatus.RETURNED:
      return { from, data: bufferOf(data) }
    case AnswerStatus.THREW:
      return { from, error: new TuttiError('ERR_TUTTI_ANSWER', `the handler at ${from.name} threw ${bufferOf(data)}`) }
    case AnswerStatus.OVERLOADED:
      return { from, error: new TuttiError('ERR_TUTTI_OVERFLOW', `${from.name} is too far behind to run the request`) }
    default:
      return null
  }
}
