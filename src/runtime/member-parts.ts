import type { DeliveredEvent, StateEvent } from '../base/delivery.js'
import type { TuttiError } from '../base/errors.js'
import type { ViewEvent } from '../base/types.js'
import type { EngineEvent } from '../protocol/contract/events.js'
import type { ChannelId } from '../wire/channel-id.js'

/** A part of a member that follows what happens to it. Unlike a `Service`, it needs no channel of its own. */
export interface MemberPart {
  /** These events have passed the gate, and nobody has got them yet. The part must not keep the array. */
  onBatch?(batch: readonly (DeliveredEvent | StateEvent)[], hasView: boolean): void
  /** `MemberContext` has installed the view. The services and the application get it afterwards. */
  onView?(event: ViewEvent): void
  /** An event of the engine. It does not wait at the gate. */
  onEvent?(event: EngineEvent): void
  /** @param isStale  see `Service.abandon` */
  onStintEnded?(isStale: boolean): void
  /** The application has closed a channel. */
  onChannelClosed?(id: ChannelId, error: TuttiError): void
  /** The member has left. */
  close?(error: TuttiError): void
}

/** The parts of a member. Each call reaches them in the order in which they were added. */
export class MemberParts implements Required<MemberPart> {
  readonly #all: MemberPart[] = []
  /** Those with `onBatch`, which runs in every turn. */
  readonly #batchReaders: MemberPart[] = []

  add(...parts: MemberPart[]): void {
    this.#all.push(...parts)
    this.#batchReaders.push(...parts.filter(part => part.onBatch !== undefined))
  }

  onBatch(batch: readonly (DeliveredEvent | StateEvent)[], hasView: boolean): void {
    const parts = this.#batchReaders
    for (let i = 0; i < parts.length; i++) parts[i].onBatch!(batch, hasView)
  }

  onView(event: ViewEvent): void {
    for (const part of this.#all) part.onView?.(event)
  }

  onEvent(event: EngineEvent): void {
    for (const part of this.#all) part.onEvent?.(event)
  }

  onStintEnded(isStale: boolean): void {
    for (const part of this.#all) part.onStintEnded?.(isStale)
  }

  onChannelClosed(id: ChannelId, error: TuttiError): void {
    for (const part of this.#all) part.onChannelClosed?.(id, error)
  }

  close(error: TuttiError): void {
    for (const part of this.#all) part.close?.(error)
  }
}
