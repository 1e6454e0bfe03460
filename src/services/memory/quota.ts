import type { Message } from '../../base/delivery.js'
import { TuttiError } from '../../base/errors.js'
import type { MemoryPort } from '../../base/ports.js'
import type { MemoryUse, ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Service } from '../../runtime/service.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { flag, MessageFormat } from '../formats.js'
import { pack } from '../msgpack/index.js'
import { traitsOf } from '../replica/built-in.js'
import { type GaugeListener, MemoryGauge } from './gauge.js'

/** It needs no feature: older releases discard it, like any channel that they have not opened. */
export const MEMORY_CHANNEL = 'tutti:memory'

type Notice = readonly ['full', isFull: boolean]
const NOTICE = new MessageFormat<Notice>({ full: [flag] })

const REMEDY = 'delete data, or provide more memory (--max-old-space-size)'
const percent = (share: number): string => `${Math.round(100 * share)}%`

/**
 * Tells the group while this voter's memory is full, and knows which voters' is. Only senders refuse: a change that was
 * sent is applied everywhere, so no copy depends on a measurement.
 */
export class MemoryQuota implements Service, GaugeListener {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #heldStates: () => readonly string[]
  readonly #gauge: MemoryGauge | undefined
  /** By incarnation, the names of the full voters. */
  readonly #full = new Map<string, string>()
  /** Undefined if this member has never been full. */
  #isFull: boolean | undefined
  #hasWarned = false

  /** @param heldStates  returns the names of the states of which this member has a copy */
  constructor(
    channel: ServiceChannel,
    context: MemberContext,
    port: MemoryPort | undefined,
    heldStates: () => readonly string[],
  ) {
    this.#channel = channel
    this.#context = context
    this.#heldStates = heldStates
    this.#gauge = port && new MemoryGauge(port, context, this)
  }

  get use(): MemoryUse | undefined {
    return this.#gauge?.use
  }

  get isExceeded(): boolean {
    return this.#full.size > 0
  }

  refusal(state: string): TuttiError {
    const problem = `the memory of ${[...this.#full.values()].sort().join(', ')} is nearly full (limits.memoryShareMax)`
    return new TuttiError('ERR_TUTTI_MEMORY', `the ${state} cannot grow, because ${problem}: ${REMEDY}`)
  }

  mayRefuse(): boolean {
    return this.#context.self.voter && this.#heldStates().some(name => traitsOf(name).grows !== undefined)
  }

  onMeasured({ share, level }: MemoryUse): void {
    const isFull = level === 'full'
    const hasChanged = isFull !== (this.#isFull ?? false)
    if (hasChanged) {
      this.#isFull = isFull
      this.#announce()
    }
    if (level === 'normal') this.#hasWarned = false
    else if (isFull ? hasChanged : !this.#hasWarned && this.#heldStates().length > 0) this.#warn(share)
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

  /** The refusal outlasts an exclusion, or the writes that pile up meanwhile would all pass. */
  close(): void {
    this.#gauge?.stop()
  }

  #announce(): void {
    if (this.#isFull === undefined) return
    this.#channel.multicastFifo(pack(['full', this.#isFull] satisfies Notice), CONTROL).catch(this.#context.onSendError)
  }

  #warn(share: number): void {
    const { reporter, options } = this.#context
    const when = this.#isFull ? 'now' : `from ${percent(options.memoryShareMax)}`
    const outlook = this.mayRefuse() ? `maps and retained values cannot grow ${when}` : 'no quota protects it'
    this.#hasWarned = true
    reporter.warn('TUTTI_MEMORY', `this member uses ${percent(share)} of its memory, and ${outlook}: ${REMEDY}`)
  }
}
