import type { LogEntry } from '../base/ports.js'
import { CatchUpThrottle } from './catch-up-throttle.js'

/** A joiner catches up only if it keeps the messages that come while it requests the last missing ones. */
const TAIL_BYTES_MIN = 65_536

export interface HeldRecord {
  readonly entry: LogEntry
  /** Index of the last message that precedes it, or that it contains. */
  readonly index: number
  /** Number and size of the messages; 0: the record has none. */
  readonly count: number
  readonly bytes: number
}

/**
 * The records of a joiner since its first view, while the log of another member arrives. Beyond a limit their messages
 * are dropped, and the joiner requests them from the log too. So it needs little memory, and the group continues.
 */
export class HeldRecords {
  readonly throttle: CatchUpThrottle
  #bytesMax: number
  /** Index of the last message that was dropped and not requested; 0: none. */
  #missing = 0
  #records: HeldRecord[] = []
  #bytes = 0
  /** Index of the last message that the joiner has delivered. */
  #index = 0
  #awaited: { readonly index: number; readonly act: () => void } | undefined

  /** @param bytesMax  size of the messages that are kept in memory */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
    this.throttle = new CatchUpThrottle(bytesMax)
  }

  /** Returns true if the limit was exceeded, and so all held messages were dropped. */
  add(records: readonly HeldRecord[]): boolean {
    for (const record of records) {
      this.#records.push(record)
      this.#bytes += record.bytes
      this.#index = record.index
    }
    if (this.#awaited !== undefined && this.#awaited.index <= this.#index) this.#awaited.act()
    if (this.#bytes <= this.#bytesMax) return false
    this.#missing = this.#records.findLast(({ bytes }) => bytes > 0)!.index
    this.#records = this.#records.filter(({ bytes }) => bytes === 0)
    this.#bytes = 0
    return true
  }

  /** See `Journal.takeMissing`. */
  takeMissing(): number {
    const missing = this.#missing
    this.#missing = 0
    this.#bytesMax = Math.max(this.#bytesMax, TAIL_BYTES_MIN)
    return missing
  }

  /** Resolves when the message `index` has been added, or precedes the first view. One call at a time. */
  whenAdded(index: number): Promise<void> {
    return new Promise(act => {
      if (index <= this.#index) act()
      else this.#awaited = { index, act }
    })
  }

  /** Removes and returns the views that come before the message `index`. */
  takeViews(index: number): LogEntry[] {
    const end = this.#records.findIndex(record => record.bytes > 0 || record.index >= index)
    return this.#records.splice(0, end < 0 ? this.#records.length : end).map(({ entry }) => entry)
  }

  /** Stops holding records. Returns the records that are left, without messages up to `index`. */
  end(index: number): LogEntry[] {
    this.throttle.end()
    return this.#records.filter(record => record.bytes === 0 || record.index > index).map(({ entry }) => entry)
  }
}
