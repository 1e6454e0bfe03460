import type { MemberContext } from '../../runtime/context.js'
import { ReaderRegistry } from './reader-registry.js'

/** How long a leaving member waits for the application's work. The work may itself be waiting for `leave`. */
const WIND_DOWN_MS_MAX = 5_000
/** The part of that time in which handlers and readers keep their locks. They may await the member's signal. */
const GRACE_MS_MAX = WIND_DOWN_MS_MAX / 2

/** Resolves when some work has ended. Returns undefined if there is nothing to wait for. */
export type WorkEnd = () => Promise<unknown> | undefined

/**
 * The first step of `leave`, in which the member still accepts calls. Work that other members take over is told to stop
 * at once. Meanwhile, the work that only this member can do is allowed to finish. Messages arrive until the
 * member is out of the view, so the readers get the rest of the time after that.
 */
export class WindDown {
  readonly readers: ReaderRegistry
  readonly #context: MemberContext
  readonly #stops = new Set<WorkEnd>()
  readonly #finishes = new Set<WorkEnd>([() => this.readers.catchUp()])
  /** Undefined before `run`. */
  #deadlineMs: number | undefined

  constructor(context: MemberContext) {
    this.#context = context
    this.readers = new ReaderRegistry(context)
  }

  /** @param stop  tells work to stop, when the member leaves or closes  @returns a function that removes it */
  addStop(stop: WorkEnd): () => void {
    this.#stops.add(stop)
    return () => void this.#stops.delete(stop)
  }

  /** @param finish  awaits work that needs the member's signal and locks  @returns a function that removes it */
  addFinish(finish: WorkEnd): () => void {
    this.#finishes.add(finish)
    return () => void this.#finishes.delete(finish)
  }

  /** Calls `done` when all work has ended or its time is up. Without any work, it calls `done` at once. */
  run(done: () => void): void {
    const { clock, lifecycle } = this.#context
    this.#deadlineMs = clock.now() + WIND_DOWN_MS_MAX
    lifecycle.stop()
    this.readers.onLeave()
    const finishing = callAll(this.#finishes)
    this.#await(finishing, GRACE_MS_MAX, () => lifecycle.abort())
    this.#await([...finishing, ...callAll(this.#stops)], WIND_DOWN_MS_MAX, () => {
      this.readers.reportBehind()
      done()
    })
  }

  /** The member has closed, with or without a call of `run`. */
  close(): void {
    callAll(this.#stops)
    // The watchers of a map end with it, and `finish` would not find them.
    this.readers.findBehind()
  }

  /** Waits for the readers of a member that has closed after `run`. */
  finish(): Promise<void> | undefined {
    return this.#deadlineMs === undefined ? undefined : this.readers.finish(this.#deadlineMs)
  }

  #await(work: readonly Promise<unknown>[], msMax: number, then: () => void): void {
    if (work.length === 0) return then()
    const late = new Promise<void>(resolve => this.#context.driver.after(msMax, resolve))
    // Readers may have fallen behind during that work, for example with what a handler has published.
    const ended = Promise.all(work).then(() => this.readers.catchUp())
    void Promise.race([ended, late]).then(then)
  }
}

const callAll = (ends: ReadonlySet<WorkEnd>): Promise<unknown>[] => [...ends].flatMap(end => end() ?? [])
