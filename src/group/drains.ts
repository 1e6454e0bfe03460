import type { Listeners } from './listeners.js'

/**
 * Emits 'drain' on each channel whose `offer` was refused, and on the group after any refused `offer`. They share one
 * window, and the first to get the event may fill it again, so they take turns at going first.
 */
export class Drains {
  readonly #group: Listeners
  readonly #channels = new Set<Listeners>()
  /** For the group and each channel, the number of the last drain in which it went first. */
  readonly #firstAt = new WeakMap<Listeners, number>()
  #count = 0

  constructor(group: Listeners) {
    this.#group = group
  }

  /** Whether the next 'drain' has a listener. */
  get isAwaited(): boolean {
    return this.#listening.length > 0
  }

  get #listening(): Listeners[] {
    return [this.#group, ...this.#channels].filter(({ takesDrain }) => takesDrain)
  }

  onRefused(outlet: Listeners): void {
    if (outlet !== this.#group) this.#channels.add(outlet)
  }

  /** The window is open again, or this member has left. */
  emit(): void {
    if (this.#channels.size === 0) return this.#group.emitDrain()
    const firstAt = (outlet: Listeners) => this.#firstAt.get(outlet) ?? 0
    const due = this.#listening.sort((a, b) => firstAt(a) - firstAt(b))
    this.#channels.clear()
    if (due.length > 0) this.#firstAt.set(due[0], ++this.#count)
    for (const outlet of due) outlet.emitDrain()
  }

  /** Wakes a loop that waits for 'drain' on a channel that closes, so that the loop can end. */
  onChannelClosed(channel: Listeners): void {
    if (this.#channels.delete(channel)) queueMicrotask(() => channel.emitDrain())
  }
}
