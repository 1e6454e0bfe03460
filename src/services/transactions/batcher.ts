import type { ClockPort } from '../../base/ports.js'
import type { TableOperation } from '../../protocol/commit/table.js'
import { packState } from '../msgpack/index.js'

/** Few enough to fit a small message limit. */
const ID_BYTES_PER_OPERATION_MAX = 1_024
const ID_ENVELOPE_BYTES = 2
const OPERATIONS_PER_CHANGE_MAX = 256

interface IdList {
  readonly ids: string[]
  bytes: number
}

export interface BatchSink {
  bytesMax(): number
  write(change: Uint8Array): void
}

/** Collects the operations of one turn of the event loop into as few changes as possible. */
export class Batcher {
  readonly #clock: ClockPort
  readonly #sink: BatchSink
  #operations: TableOperation[] = []
  /** The id lists of this turn that can still grow. */
  #lists: { yes?: IdList; done?: IdList } = {}

  constructor(clock: ClockPort, sink: BatchSink) {
    this.#clock = clock
    this.#sink = sink
  }

  add(operation: TableOperation): void {
    if (this.#operations.push(operation) === 1) this.#clock.defer(() => this.flush())
  }

  addId(kind: 'yes' | 'done', id: string): void {
    let list = this.#lists[kind]
    if (list === undefined || list.bytes >= ID_BYTES_PER_OPERATION_MAX) {
      list = { ids: [], bytes: 0 }
      this.#lists[kind] = list
      this.add([kind, list.ids])
    }
    list.ids.push(id)
    list.bytes += id.length + ID_ENVELOPE_BYTES
  }

  flush(): void {
    const operations = this.#operations
    this.#operations = []
    this.#lists = {}
    for (let at = 0; at < operations.length; at += OPERATIONS_PER_CHANGE_MAX)
      this.#write(operations.slice(at, at + OPERATIONS_PER_CHANGE_MAX))
  }

  #write(operations: TableOperation[]): void {
    if (operations.length === 1) return this.#sink.write(packState(operations))
    const bytesMax = this.#sink.bytesMax()
    const partBytes = operations.reduce((sum, each) => sum + (each[0] === 'begin' ? each[4].length : 0), 0)
    const change = partBytes < bytesMax ? packState(operations) : undefined
    if (change !== undefined && change.length <= bytesMax) return this.#sink.write(change)
    this.#write(operations.slice(0, operations.length >> 1))
    this.#write(operations.slice(operations.length >> 1))
  }
}
