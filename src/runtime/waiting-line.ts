import { Fifo } from './fifo.js'

/** A queue that calls back when the entries up to a given one have left it. */
export class WaitingLine<Entry> extends Fifo<Entry> {
  /** By the last entry for which they wait. */
  readonly #callbacks = new Map<Entry, (() => void)[]>()
  #due: (() => void)[] = []

  override shift(): Entry | undefined {
    this.#passCallbacks(this.first!, undefined)
    return super.shift()
  }

  override remove(entry: Entry): Entry | undefined {
    const before = super.remove(entry)
    this.#passCallbacks(entry, before)
    return before
  }

  /** Returns the entries that were removed. */
  removeAll(matches: (entry: Entry) => boolean): Entry[] {
    const removed: Entry[] = []
    let lastKept: Entry | undefined
    for (const entry of this.takeAll()) {
      if (matches(entry)) {
        removed.push(entry)
        this.#passCallbacks(entry, lastKept)
      } else {
        this.push(entry)
        lastKept = entry
      }
    }
    return removed
  }

  /** Has `callDue` call `act` once the last matching entry and those before it have left. Without one, calls it now. */
  after(act: () => void, matches: (entry: Entry) => boolean = () => true): void {
    const last = this.findLast(matches)
    if (last !== undefined) return void this.#callbacksOf(last).push(act)
    this.#due.push(act)
    this.callDue()
  }

  callDue(): void {
    if (this.#due.length === 0) return
    const due = this.#due
    this.#due = []
    for (const act of due) act()
  }

  /** @param before  the entry that still waits before the one that leaves */
  #passCallbacks(leaving: Entry, before: Entry | undefined): void {
    const callbacks = this.#callbacks.size === 0 ? undefined : this.#callbacks.get(leaving)
    if (callbacks === undefined) return
    this.#callbacks.delete(leaving)
    const heirs = before === undefined ? this.#due : this.#callbacksOf(before)
    for (const act of callbacks) heirs.push(act)
  }

  #callbacksOf(entry: Entry): (() => void)[] {
    if (!this.#callbacks.has(entry)) this.#callbacks.set(entry, [])
    return this.#callbacks.get(entry)!
  }
}
