import { emitWarning } from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Group, type Replica, TuttiError } from 'tutti'

/** How long a server collects hits before it sends them to the others. */
const INTERVAL_MS = 20
/** The most keys in one message. */
const KEYS_MAX = 10_000

/** The hits of one key since `startMs`, in the time of the server that began the window. */
interface Window {
  readonly startMs: number
  hits: number
}

type Windows = Map<string, Window>

interface Count {
  readonly totalHits: number
  readonly resetTime: Date
}

/** Hits of a key in the window that began at `startMs`. */
type Hits = readonly [key: string, startMs: number, hits: number]

/** New hits; or those of one key, or of all, count no longer. */
type Change = { readonly hits: readonly Hits[] } | { readonly reset?: string }

/**
 * A store for `express-rate-limit`: the servers of a group count the hits of each key together. No request waits for another server, so a limit may be exceeded
 * by the hits of the last milliseconds. A server without contact to the others counts alone.
 */
export class TuttiStore {
  /** Name of the limit. */
  readonly prefix: string
  #windowMs = 60_000
  readonly #opening: Promise<Replica<Windows, Change>>
  /** The hits that all servers know, once this one has joined. */
  #common: Replica<Windows, Change> | undefined
  /** Hits at this server that are not part of the common ones yet. */
  readonly #own: Windows = new Map()
  #isSharing = false

  /** @param name  of the limit. Each limit of an application has a store and a name of its own */
  constructor(group: Group | Promise<Group>, name = 'default') {
    this.prefix = name
    this.#opening = this.#open(group)
    this.#opening.catch(emitWarning)
  }

  /** Called by `express-rate-limit`. */
  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs
  }

  get(key: string, nowMs = Date.now()): Count | undefined {
    const windows = [this.#common?.state.get(key), this.#own.get(key)].filter(
      window => window !== undefined && window.startMs + this.#windowMs > nowMs,
    ) as Window[]
    if (windows.length === 0) return undefined
    const totalHits = windows.reduce((sum, { hits }) => sum + hits, 0)
    return { totalHits, resetTime: new Date(windows[0].startMs + this.#windowMs) }
  }

  increment(key: string): Count {
    const nowMs = Date.now()
    this.#add(key, 1, nowMs)
    return this.get(key, nowMs)!
  }

  decrement(key: string): void {
    const nowMs = Date.now()
    if ((this.get(key, nowMs)?.totalHits ?? 0) > 0) this.#add(key, -1, nowMs)
  }

  /** Resolves when every server has forgotten the hits of the key. */
  async resetKey(key: string): Promise<void> {
    this.#own.delete(key)
    await (await this.#opening).send({ reset: key })
  }

  async resetAll(): Promise<void> {
    this.#own.clear()
    await (await this.#opening).send({})
  }

  /** Ends the exchange of hits. The member stays in the group. */
  shutdown(): void {
    this.#opening.then(
      replica => replica.close(),
      () => {},
    )
  }

  async #open(group: Group | Promise<Group>): Promise<Replica<Windows, Change>> {
    const joined = await group
    this.#common = await joined.replicate<Windows, Change>(`rate limit ${this.prefix}`, {
      expendable: true,
      initial: () => new Map(),
      apply: (windows, change) => this.#apply(windows, change),
    })
    this.#share(this.#common)
    return this.#common
  }

  #add(key: string, hits: number, nowMs: number): void {
    const present = this.get(key, nowMs)
    const startMs = present === undefined ? nowMs : present.resetTime.getTime() - this.#windowMs
    add(this.#own, [key, startMs, hits], this.#windowMs)
    if (this.#common !== undefined) this.#share(this.#common)
  }

  #apply(windows: Windows, change: Change): undefined {
    if ('hits' in change) {
      for (const hits of change.hits) add(windows, hits, this.#windowMs)
    } else if (change.reset === undefined) windows.clear()
    else windows.delete(change.reset)
  }

  /** Sends this server's hits to the others, until there are no new ones. Hits that cannot be sent count at this server alone. */
  async #share(common: Replica<Windows, Change>): Promise<void> {
    if (this.#isSharing) return
    this.#isSharing = true
    while (this.#own.size > 0) {
      await sleep(INTERVAL_MS, undefined, { ref: false })
      const own = [...this.#own].slice(0, KEYS_MAX)
      const hits = own.map(([key, { startMs, hits }]): Hits => [key, startMs, hits])
      try {
        await common.send({ hits })
      } catch (error) {
        // After an exclusion the hits are sent again. This member may have left the group for good.
        if (error instanceof TuttiError && error.code === 'ERR_TUTTI_LEFT') return
        continue
      }
      for (const each of hits) this.#shared(each)
    }
    this.#isSharing = false
  }

  /** The common hits contain these. */
  #shared([key, startMs, hits]: Hits): void {
    const window = this.#own.get(key)
    if (window?.startMs !== startMs) return
    window.hits -= hits
    if (window.hits === 0) this.#own.delete(key)
  }
}

/** Adds hits to the window of a key. The hits of a later window replace it, and those of an earlier one do not count. */
function add(windows: Windows, [key, startMs, hits]: Hits, windowMs: number): void {
  const window = windows.get(key)
  if (window !== undefined && startMs < window.startMs + windowMs) {
    if (startMs > window.startMs - windowMs) window.hits += hits
    return
  }
  // The map is in the order of the windows, so those that are over come first.
  for (const [old, window] of windows) {
    if (window.startMs + windowMs > startMs) break
    windows.delete(old)
  }
  windows.delete(key)
  windows.set(key, { startMs, hits })
}
