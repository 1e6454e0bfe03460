import type { Delivery } from '../../base/delivery.js'
import type { ClockPort } from '../../base/ports.js'
import type { Selection } from './messages.js'
import { PageStore } from './page-queue.js'
import { Pager, type PagerHost } from './pager.js'
import { EVERYTHING, Selector } from './selector.js'
import { Tail } from './tail.js'
import { type Commons, Tailer, type TailerOrigin, type TokenPosition } from './tailer.js'

export interface TailerHost extends PagerHost {
  readonly clock: Pick<ClockPort, 'now' | 'timeOfDay'>
  /** The last position that this member has delivered in its stint, and the last one that is known to be durable. */
  readonly delivered: TokenPosition | undefined
  readonly durable: TokenPosition | undefined
  /** No tailer with the key of that selection is left. */
  onLastEnded(selection: Selection): void
}

/** Equal for selections that differ only in their patterns. */
export const keyOf = ({ channel, bus, sender }: Selection): string =>
  JSON.stringify([channel.tag, channel.check, bus?.name, sender])

/** The tailers of one bus or channel, and what they share. A tailer hears only of what concerns it. */
export class Tailers implements Commons {
  readonly all = new Set<Tailer>()
  readonly host: TailerHost
  readonly selector: Selector
  readonly store = new PageStore()
  readonly pager: Pager
  /** The number of tailers, by pattern. */
  readonly #counts = new Map<string, number>()
  /** Undefined between stints. */
  #tail: Tail | undefined
  #awaitingDurable = new Set<Tailer>()

  constructor(host: TailerHost, selection: Selection) {
    const { bus } = selection
    const shared = bus ? { ...selection, bus: { name: bus.name, pattern: EVERYTHING, patterns: [] } } : selection
    this.host = host
    this.selector = new Selector(shared)
    this.pager = new Pager(host, shared, this.selector, this.store)
    this.onStint(host.delivered)
  }

  /** @param tailMax  the number of live messages that the tailer keeps, if they fit into the tail */
  open(selection: Selection, origin: TailerOrigin, tailMax = Number.POSITIVE_INFINITY): Tailer {
    const tailer = new Tailer(this, selection, origin, tailMax)
    const count = this.#counts.get(tailer.pattern) ?? 0
    if (count === 0) this.selector.add(tailer.pattern)
    this.#counts.set(tailer.pattern, count + 1)
    this.all.add(tailer)
    tailer.onStint(this.#tail, this.host.delivered)
    return tailer
  }

  awaitDurable(tailer: Tailer): void {
    this.#awaitingDurable.add(tailer)
  }

  onEnded(tailer: Tailer): void {
    const count = this.#counts.get(tailer.pattern)! - 1
    if (count > 0) this.#counts.set(tailer.pattern, count)
    else {
      this.#counts.delete(tailer.pattern)
      this.selector.delete(tailer.pattern)
    }
    this.#awaitingDurable.delete(tailer)
    this.all.delete(tailer)
    if (this.all.size === 0) this.host.onLastEnded(tailer.selection)
  }

  /** @param after  see `Tail.add` */
  onDelivery(delivery: Delivery, tag: number, after: number): void {
    this.#tail?.add(delivery, tag, after)
  }

  /** The live messages have a gap. They continue after that position, or else in a later stint. */
  onStint(mark: TokenPosition | undefined): void {
    this.#tail = mark && new Tail(this.host, this.selector)
    for (const tailer of this.all) tailer.onStint(this.#tail, mark)
  }

  /** Further messages have become durable. */
  onDurable(): void {
    const tailers = this.#awaitingDurable
    if (tailers.size === 0) return
    this.#awaitingDurable = new Set()
    for (const tailer of tailers) tailer.onDurable()
  }

  /** The durable messages that have arrived can still be taken. */
  end(error?: unknown): void {
    this.onStint(undefined)
    for (const tailer of this.all) tailer.end(error)
  }
}
