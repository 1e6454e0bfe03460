import type { DeliveredEvent, StateEvent } from '../../../src/base/delivery.js'
import type { EngineEvent } from '../../../src/protocol/contract/events.js'
import { type Engine, PENDING, REFUSED } from '../../../src/protocol/engine/engine.js'
import { InFlight, type ViewOutcome } from '../../../src/runtime/in-flight.js'
import type { PendingSend, Sent } from '../../../src/runtime/send-queue.js'
import { payloadOf } from './trace.js'

/** A message that a member sent, the view in which it was packed, or its loss. */
export type Fate =
  | { readonly type: 'send'; readonly id: string; readonly data: string; readonly messageClass: number }
  | { readonly type: 'tell'; readonly id: string; readonly data: string; readonly to: string }
  | { readonly type: 'sent'; readonly id: string; readonly view: number }
  | { readonly type: 'lost'; readonly id: string; readonly code: string }

/** Keeps account of the messages that a member sent, as a group does for the promises of `send`. */
export class SentMessages {
  readonly #note: (fate: Fate) => void
  /** By incarnation of the receiver; '' is the group. */
  readonly #unconfirmed = new Map<string, InFlight>()
  /** Messages that the engine has taken in part, by receiver. */
  readonly #partial = new Map<string, PendingSend[]>()
  readonly #ids = new WeakMap<Sent, string>()
  #count = 0

  constructor(note: (fate: Fate) => void) {
    this.#note = note
  }

  /** The engine gave this answer to a message for the group, or for the member `name` with the incarnation `to`. */
  add(answer: number, bytes: Uint8Array, messageClass: number, to: string | null, name = '', engine: Engine): void {
    if (answer === REFUSED) return
    const id = `${++this.#count}`
    const data = payloadOf(bytes)
    this.#note(to === null ? { type: 'send', id, data, messageClass } : { type: 'tell', id, data, to: name })
    const waiting: PendingSend = {
      data: bytes,
      class: messageClass,
      resolve: sent => {
        this.#ids.set(sent, id)
        this.#note({ type: 'sent', id, view: sent.view })
      },
      reject: ({ code }) => this.#note({ type: 'lost', id, code }),
    }
    const progress = engine.progress(to)
    if (answer === PENDING) this.#partialOf(to).push(waiting)
    else if (progress !== undefined) this.#unconfirmedOf(to).add(waiting, progress)
  }

  /** The application is about to get these events. */
  settle(batch: readonly (DeliveredEvent | StateEvent)[], incarnation: string): void {
    this.#unconfirmedOf(null).settle(batch, incarnation)
  }

  handle(event: EngineEvent): void {
    if (event.type === 'packed') {
      const waiting = this.#partialOf(event.to).shift()
      if (waiting !== undefined) this.#unconfirmedOf(event.to).add(waiting, event.progress)
    } else if (event.type === 'too-large') this.#partialOf(null).shift()
    else if (event.type === 'excluded') this.#lose(null, event)
    else if (event.type === 'abandoned') this.#lose(null, { ...event, upTo: event.stable, ...UNKNOWN })
    else if (event.type === 'receiver-left') {
      this.#partial.delete(event.incarnation)
      this.#lose(event.incarnation, { lineage: null, upTo: event.stable, ...UNKNOWN })
    } else if (event.type === 'closed') this.#unconfirmedOf(null).abandon()
  }

  #lose(to: string | null, outcome: ViewOutcome): void {
    for (const { sent, error } of this.#unconfirmedOf(to).onViewLost(outcome)) {
      this.#note({ type: 'lost', id: this.#ids.get(sent)!, code: error.code })
    }
  }

  #unconfirmedOf(to: string | null): InFlight {
    const unconfirmed = this.#unconfirmed.get(to ?? '') ?? new InFlight()
    this.#unconfirmed.set(to ?? '', unconfirmed)
    return unconfirmed
  }

  #partialOf(to: string | null): PendingSend[] {
    const partial = this.#partial.get(to ?? '') ?? []
    this.#partial.set(to ?? '', partial)
    return partial
  }
}

const UNKNOWN = { isKnown: false, isCausalKnown: true }
