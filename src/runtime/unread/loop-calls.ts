import type { Delivery } from '../../base/delivery.js'
import type { TuttiError } from '../../base/errors.js'
import type { EventQueue } from '../event-queue.js'

/** A call whose result may wait behind messages that other members have queued for this one. */
export interface AwaitedCall {
  /** The type of those messages. */
  readonly behind: Delivery['type']
  /** Whether the call waits for something that this member sends in order, such as a reply. */
  awaits(incarnation: string): boolean
  reject(error: TuttiError): void
}

/** A loop that was processing an event when a call was made, and the number of events that it had taken. */
type Loop = readonly [queue: EventQueue, taken: number]

/**
 * The calls that were made while a `for await` loop was processing an event. The loop may be awaiting them, and then
 * reads nothing.
 */
export class LoopCalls {
  readonly #queues: ReadonlyMap<number, EventQueue>
  readonly #calls = new Map<AwaitedCall, readonly Loop[]>()
  /** By loop: the number of events that it had taken at the last poll. */
  #taken = new Map<EventQueue, number>()
  /** The calls whose loop has not moved between the last two polls. */
  stalled: readonly AwaitedCall[] = []

  constructor(queues: ReadonlyMap<number, EventQueue>) {
    this.#queues = queues
  }

  get isEmpty(): boolean {
    return this.#calls.size === 0
  }

  /** Returns false, and ignores the call, if no loop can be waiting for it. */
  add(call: AwaitedCall): boolean {
    let loops: Loop[] | undefined
    for (const queue of this.#queues.values()) {
      if (!queue.isReaderBusy) continue
      loops = [...(loops ?? []), [queue, queue.taken]]
      if (!this.#taken.has(queue)) this.#taken.set(queue, queue.taken)
    }
    if (loops !== undefined) this.#calls.set(call, loops)
    return loops !== undefined
  }

  delete(call: AwaitedCall): void {
    this.#calls.delete(call)
  }

  poll(): void {
    const before = this.#taken
    const isStalled = ([queue]: Loop): boolean => queue.isReaderBusy && queue.taken === before.get(queue)
    this.stalled = [...this.#calls].filter(([, loops]) => loops.some(isStalled)).map(([call]) => call)
    this.#taken = new Map([...this.#calls.values()].flat().map(([queue]) => [queue, queue.taken]))
  }

  /** Whether a loop is still processing the event during which the call was made. */
  isAwaited(call: AwaitedCall): boolean {
    return this.#calls.get(call)?.some(([queue, taken]) => queue.isReaderBusy && queue.taken === taken) ?? false
  }
}
