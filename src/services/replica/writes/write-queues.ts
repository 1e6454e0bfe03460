import { TuttiError } from '../../../base/errors.js'
import { pack } from '../../msgpack/index.js'
import { TRAILING_STATES } from '../built-in.js'
import type { ChangeOptions } from '../change-options.js'
import type { Copy } from '../copy.js'
import type { LocalWrites } from '../locator.js'
import type { ToAll } from '../messages.js'
import type { WriteQueue } from './write-queue.js'

type OpenStates = ReadonlyMap<string, { readonly copy: Copy; readonly writes: WriteQueue }>

/**
 * This member's writes to all its open states. Each state has its own queue, and the queues are independent with one
 * exception: a state with `trailsOtherWrites` waits for the others. Otherwise the release of a lock could overtake the
 * writes that were made under that lock.
 */
export class WriteQueues implements LocalWrites {
  readonly withUnsent = new Set<Copy>()
  readonly #open: OpenStates

  constructor(open: OpenStates) {
    this.#open = open
  }

  get hasUnsent(): boolean {
    for (const { isCurrent, traits } of this.withUnsent) if (isCurrent && !traits.trailsOtherWrites) return true
    return false
  }

  /** Whether every write to a current copy has been applied or has failed. */
  get areDrained(): boolean {
    return [...this.#open.values()].every(({ copy, writes }) => !copy.isCurrent || writes.isDrained)
  }

  to(name: string): WriteQueue | undefined {
    return this.#open.get(name)?.writes
  }

  /** Sends a packed change for another service, which can do so even while the member leaves. */
  async add(name: string, change: Uint8Array, options: ChangeOptions): Promise<void> {
    const state = this.#open.get(name)
    if (state === undefined) throw new TuttiError('ERR_TUTTI_STATE', `the replicated state ${name} is closed`)
    await state.writes.add(pack(['change', name, change] satisfies ToAll), options)
  }

  takeBack(): void {
    for (const { writes } of this.#open.values()) writes.takeBack()
  }

  /** Sends and settles the writes that have waited in that queue, and then the writes that trail them. */
  flush(writes: WriteQueue): void {
    writes.flush()
    for (const name of TRAILING_STATES) this.#open.get(name)?.writes.flush()
  }
}
