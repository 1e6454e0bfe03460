import { NOTHING } from '../../base/async.js'
import { TuttiError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import { REPORT_AFTER_MS } from '../../runtime/wait-monitor.js'
import { type ChunkSource, isWhole } from '../chunks.js'

/** How long a closing member waits for a snapshot, or for its next part. */
const STALL_MS = 5_000

const STALLED = `the checkpoint was not written: this member has left, and its snapshot yielded nothing for ${STALL_MS / 1_000} s`
const REMEDY = 'a checkpoint is still waiting for its snapshot. Check whether the `snapshot` function hangs'

/**
 * Keeps a snapshot that hangs from holding the log of a closed member open. Checkpoints are written one at a time, so
 * there is at most one wait. It uses the clock's timer, which the driver has given up by then.
 */
export class SnapshotWatchdog {
  readonly #context: MemberContext
  /** Ends the current wait. */
  #reject: ((error: TuttiError) => void) | undefined
  /** Undefined while the member is open, and infinite after the report. */
  #reportAtMs: number | undefined
  #stallMs = STALL_MS

  constructor(context: MemberContext) {
    this.#context = context
  }

  /** The member is closing. */
  start(): void {
    // The driver disarms the timer after this call.
    queueMicrotask(() => {
      this.#reportAtMs ??= this.#context.clock.now() + REPORT_AFTER_MS
      this.#arm()
    })
  }

  /** Settles as `result` does, unless that stalls. */
  watch<T>(result: Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#reject = reject
      this.#arm()
      Promise.resolve(result).then(resolve, reject)
    }).finally(() => {
      this.#reject = undefined
      if (this.#reportAtMs !== undefined) this.#context.clock.disarm()
    })
  }

  /** Watches the wait for each part. */
  watchParts(source: ChunkSource): ChunkSource {
    if (isWhole(source) || !(Symbol.asyncIterator in Object(source))) return source
    return {
      [Symbol.asyncIterator]: () => {
        const parts = (source as AsyncIterable<Uint8Array | string>)[Symbol.asyncIterator]()
        const end = async (): Promise<IteratorResult<Uint8Array | string>> =>
          parts.return?.() ?? { done: true, value: undefined }
        const fail = (error: unknown): never => {
          // A generator that hangs runs its cleanup only if it wakes up.
          end().catch(NOTHING)
          throw error
        }
        return { next: () => this.watch(parts.next()).catch(fail), return: () => this.watch(end()) }
      },
    }
  }

  #arm(sinceMs?: number): void {
    const { clock, reporter } = this.#context
    if (this.#reportAtMs === undefined || this.#reject === undefined) return
    const startMs = sinceMs ?? clock.now()
    if (startMs + this.#stallMs < this.#reportAtMs) return clock.arm(startMs + this.#stallMs, () => this.#giveUp())
    clock.arm(this.#reportAtMs, () => {
      this.#reportAtMs = Number.POSITIVE_INFINITY
      this.#arm(startMs)
      reporter.onWaiting({ call: 'leave', reason: 'callback', members: [], remedy: REMEDY })
    })
  }

  #giveUp(): void {
    // The snapshots of the checkpoints behind this one have had the same time.
    this.#stallMs = 0
    this.#reject?.(new TuttiError('ERR_TUTTI_LEFT', STALLED))
  }
}
