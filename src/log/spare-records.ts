import type { LogEntry } from '../base/ports.js'

/** Flow control holds back far less than this while a change waits for the disks. */
const BYTES_MAX = 32 << 20
/** Roughly what a record takes in memory besides its body. */
const RECORD_BYTES = 256

const bytesOf = ({ body }: LogEntry): number => RECORD_BYTES + body[0].length

/**
 * Copies of the newest records since a log has lost files. No checkpoint can cover them, because their messages take
 * effect only once they are on disk. And they may be lost too: the directory can stay gone, or be emptied again.
 */
export class SpareRecords {
  #first: number
  #bytes = 0
  #entries: LogEntry[] = []

  /** @param first  number of the next record */
  constructor(first: number) {
    this.#first = first
  }

  /** Number of the oldest record. */
  get first(): number {
    return this.#first
  }

  add(entries: readonly LogEntry[]): void {
    for (const { type, body } of entries) {
      const copy = { type, body: [Buffer.concat(body)] }
      this.#entries.push(copy)
      this.#bytes += bytesOf(copy)
    }
    if (this.#bytes <= 2 * BYTES_MAX) return
    let dropped = 0
    while (this.#bytes > BYTES_MAX) this.#bytes -= bytesOf(this.#entries[dropped++])
    this.#entries = this.#entries.slice(dropped)
    this.#first += dropped
  }

  /** The records from number `from` on, and before `end`. Undefined if some of them are no longer kept. */
  between(from: number, end: number): readonly LogEntry[] | undefined {
    return from < this.#first ? undefined : this.#entries.slice(from - this.#first, Math.max(from, end) - this.#first)
  }
}
