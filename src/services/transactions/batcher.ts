import type { Operation } from '../../commit/table.js'
import type { ClockPort } from '../../ports.js'
import { packState } from '../msgpack/index.js'

/** Few enough to fit a small message limit. */
const IDS_PER_OPERATION_MAX = 32
const OPERATIONS_PER_CHANGE_MAX = 256

export interface BatchSink {
  bytesMax(): number
  write(change: Uint8Array): void
}

/** Collects the operations of one turn of the event loop into as few changes as possible. */
export class Batcher {
  readonly #clock: ClockPort
  readonly #sink: BatchSink
  #operations: Operation[] = []
  /** The id lists of this turn that can still grow. */
  #lists: { yes?: string[]; done?: string[] } = {}

  constructor(clock: ClockPort, sink: BatchSink) {
    this.#clock = clock
    this.#sink = sink
  }

  add(operation: Operation): void {
    if (this.#operations.push(operation) === 1) this.#clock.defer(() => this.flush())
  }

  addId(kind: 'yes' | 'done', id: string): void {
    const list = this.#lists[kind]
    if (list !== undefined && list.length < IDS_PER_OPERATION_MAX) return void list.push(id)
    const ids = [id]
    this.#lists[kind] = ids
    this.add([kind, ids])
  }

  flush(): void {
    const operations = this.#operations
    this.clear()
    for (let at = 0; at < operations.length; at += OPERATIONS_PER_CHANGE_MAX)
      this.#write(operations.slice(at, at + OPERATIONS_PER_CHANGE_MAX))
  }

  clear(): void {
    this.#operations = []
    this.#lists = {}
  }

  #write(operations: Operation[]): void {
    if (operations.length === 1) return this.#sink.write(packState(operations))
    const bytesMax = this.#sink.bytesMax()
    const partBytes = operations.reduce((sum, each) => sum + (each[0] === 'begin' ? each[4].length : 0), 0)
    const change = partBytes < bytesMax ? packState(operations) : undefined
    if (change !== undefined && change.length <= bytesMax) return this.#sink.write(change)
    this.#write(operations.slice(0, operations.length >> 1))
    this.#write(operations.slice(operations.length >> 1))
  }
}
