import type { Message } from '../../base/delivery.js'
import type { TuttiError } from '../../base/errors.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Service } from '../../runtime/service.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { flag, MessageFormat } from '../formats.js'
import { pack } from '../msgpack/index.js'
import { refusal } from './budget.js'

export const MEMORY_CHANNEL = 'tutti:memory'

type Notice = readonly ['full', isFull: boolean]
const NOTICE = new MessageFormat<Notice>({ full: [flag] })

/**
 * Tells the group while this voter's memory is full, and knows which voters' is. Only senders refuse: a change that was
 * sent is applied everywhere, so no copy depends on a measurement.
 */
export class MemoryQuota implements Service {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  /**
   * By incarnation, the names of the full voters. It outlasts an exclusion, or the writes that pile up would all pass.
   */
  readonly #full = new Map<string, string>()
  /** Undefined if this member has never been full. */
  #isFull: boolean | undefined

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  get isExceeded(): boolean {
    return this.#full.size > 0
  }

  refusal(state: string): TuttiError {
    return refusal(state, [...this.#full.values()].sort())
  }

  /** This member has become full, or has room again. */
  onFull(isFull: boolean): void {
    const { incarnation, name } = this.#context.self
    this.#isFull = isFull
    if (isFull) this.#full.set(incarnation, name)
    else this.#full.delete(incarnation)
    this.#announce()
  }

  onView({ view }: ViewEvent): void {
    for (const full of this.#full.keys())
      if (!view.members.some(({ incarnation, voter }) => voter && incarnation === full)) this.#full.delete(full)
    // A member that was outside the view may have missed the end as well as the beginning.
    this.#announce()
  }

  onMessage({ from, data }: Message<'message'>): void {
    const notice = NOTICE.read(data)
    if (notice === null) this.#channel.countMalformed()
    else if (notice[1]) this.#full.set(from.incarnation, from.name)
    else this.#full.delete(from.incarnation)
  }

  onTold(): void {
    this.#channel.countMalformed()
  }

  #announce(): void {
    if (this.#isFull === undefined) return
    this.#channel.multicastFifo(pack(['full', this.#isFull] satisfies Notice), CONTROL).catch(this.#context.onSendError)
  }
}
