import type { EncodedChange, LoggedEvent } from '../machine.js'

/** The changes that a suspended copy has missed: those after index `after`, and up to `upTo`. */
export interface MissedChanges {
  readonly name: string
  readonly after: number
  readonly upTo: number
  apply(change: EncodedChange): void
}

/** What a batch needs of the log, which must keep its records while the batch runs. */
export interface ReplaySource {
  /** Whether the log still has all changes of that replay. */
  continues(replay: MissedChanges): boolean
  scan(after: number, upTo: number, visit: (event: LoggedEvent) => void): Promise<void>
}

interface Pending extends MissedChanges {
  readonly result: PromiseWithResolvers<boolean>
}

/** After an exclusion, all copies need the same part of the log. Those that ask during one scan share the next. */
export class ReplayBatcher {
  readonly #withSource: (read: (source: ReplaySource) => Promise<void>) => Promise<void>
  #waiting: Pending[] = []
  #isRunning = false

  constructor(withSource: (read: (source: ReplaySource) => Promise<void>) => Promise<void>) {
    this.#withSource = withSource
  }

  /** Resolves to false if the log's changes do not bring the copy up to date. */
  add(replay: MissedChanges): Promise<boolean> {
    const result = Promise.withResolvers<boolean>()
    this.#waiting.push({ ...replay, result })
    if (!this.#isRunning) void this.#run()
    return result.promise
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#waiting.length > 0) {
      const batch = this.#waiting
      this.#waiting = []
      await this.#withSource(source => replayAll(batch, source)).catch(error => {
        for (const { result } of batch) result.reject(error)
      })
    }
    this.#isRunning = false
  }
}

async function replayAll(batch: readonly Pending[], source: ReplaySource): Promise<void> {
  /** By name. A state has several replays if its copy was suspended again while the first one waited. */
  const active = new Map<string, Set<Pending>>()
  let [after, upTo] = [Number.POSITIVE_INFINITY, 0]
  for (const replay of batch) {
    if (!source.continues(replay)) {
      replay.result.resolve(false)
      continue
    }
    active.getOrInsertComputed(replay.name, () => new Set()).add(replay)
    after = Math.min(after, replay.after)
    upTo = Math.max(upTo, replay.upTo)
  }
  if (active.size === 0) return
  await source.scan(after, upTo, event => {
    const replays = active.get(event.name)
    for (const replay of replays ?? []) if (!feed(replay, event)) replays!.delete(replay)
  })
  for (const replays of active.values()) for (const { result } of replays) result.resolve(true)
}

/** Returns false if the event has ended the replay. */
function feed({ after, upTo, apply, result }: Pending, event: LoggedEvent): boolean {
  if (event.index <= after || event.index > upTo) return true
  if (event.kind !== 'change') {
    // The state has begun again.
    result.resolve(false)
    return false
  }
  try {
    apply(event.change)
    return true
  } catch (error) {
    result.reject(error)
    return false
  }
}
