import { ResultQueue, visitRecords } from './result-queue.js'
import { DROPPED } from './results.js'

/** Dropping a short result would save nothing. */
const droppableBytes = (length: number): number => (length > DROPPED.length ? length : 0)

/**
 * The results of the latest changes with an id. Only changes in total order alter it, so all copies are equal. What
 * they do depends on `records` alone, and not on which of the two queues has them.
 */
export class ResultTable {
  /** The number of ids that were removed, oldest first. */
  forgotten: number
  /** The oldest records, none of which has droppable bytes. */
  readonly #stripped = new ResultQueue()
  readonly #whole = new ResultQueue()
  #droppableBytes = 0

  constructor(forgotten = 0) {
    this.forgotten = forgotten
  }

  /** The number of results that were ever added. */
  get recorded(): number {
    return this.forgotten + this.#stripped.size + this.#whole.size
  }

  /** From the oldest to the newest. Later changes do not affect these bytes. */
  get records(): Uint8Array[] {
    return [...this.#stripped.records, ...this.#whole.records]
  }

  get(id: Uint8Array): Uint8Array | undefined {
    return this.#whole.get(id) ?? (this.#stripped.size > 0 ? this.#stripped.get(id) : undefined)
  }

  /** Copies an id that the table lacks, with its result. @param sizeMax  at least 1 */
  add(id: Uint8Array, result: Uint8Array, sizeMax: number): void {
    this.#whole.push(id, result)
    this.#droppableBytes += droppableBytes(result.length)
    for (; this.#stripped.size + this.#whole.size > sizeMax; this.forgotten++)
      this.#droppableBytes -= droppableBytes((this.#stripped.size > 0 ? this.#stripped : this.#whole).shift())
  }

  /** Drops the oldest results until the others fit into that size. Their ids stay. */
  fit(bytesMax: number): void {
    while (this.#droppableBytes > bytesMax) {
      const [id, result] = this.#whole.oldest
      this.#stripped.push(id, droppableBytes(result.length) > 0 ? DROPPED : result)
      this.#droppableBytes -= droppableBytes(this.#whole.shift())
    }
  }

  /** Adds the complete records at the beginning of these bytes, and returns the rest. */
  addRecords(bytes: Uint8Array): Uint8Array {
    return visitRecords(bytes, (id, result) => this.add(id, result, Number.POSITIVE_INFINITY))
  }
}
