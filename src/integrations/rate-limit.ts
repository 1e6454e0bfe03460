import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { type Group, type Replica, TuttiError } from 'tutti'
import { warnOfUnknownOptions } from '../base/unknown-options.js'
import { APPROXIMATE } from '../services/replica/options.js'
import { hasCode, isLost, type ReportFailure, reporter } from './reporter.js'

/** How long a server collects hits before it sends them to the others. */
const INTERVAL_MS = 20
/** The maximum number of keys in one message. */
const KEYS_MAX = 10_000
/** A new window drops at most this many expired ones, so that the first request after a flood stays short. */
const EVICTIONS_MAX = 64
/** A longer key is replaced by its hash. */
const KEY_CHARS_MAX = 1_024

type Key = string | number

/** The hits of one key since `startMs`, which is by the clock of the server that started the window. */
interface Window {
  readonly startMs: number
  hits: number
}

type Windows = Map<Key, Window>

interface Count {
  readonly totalHits: number
  readonly resetTime: Date
}

/** Hits of a key in the window that began at `startMs`. */
type Hits = readonly [key: Key, startMs: number, hits: number]

/** Either new hits, or a reset of one key. A reset without a key applies to all keys. */
type Change = { readonly hits: readonly Hits[] } | { readonly reset?: Key }

/**
 * A store for `express-rate-limit` in which the servers of a group share the hit count of each key. No request waits
 * for another server, so the hits of the last few milliseconds may exceed a limit. A server that cannot reach the
 * others counts on its own.
 */
export class TuttiStore {
  /** Name of the limit. */
  readonly prefix: string
  #windowMs = 60_000
  readonly #opening: Promise<Replica<Windows, Change>>
  /** The hits that all servers share. Undefined until this server has joined. */
  #common: Replica<Windows, Change> | undefined
  /** The hits at this server that have not been shared yet. */
  readonly #own: Windows = new Map()
  /** The resets in flight. This server already ignores the shared hits of their keys. */
  readonly #resets = new Set<{ readonly reset?: Key }>()
  /** When this server first saw each window, by its monotonic clock. */
  readonly #seenAtMs = new WeakMap<Window, number>()
  readonly #report: ReportFailure
  #isSharing = false

  /** @param name  the name of the limit. Each limit of an application needs its own store and name */
  constructor(group: Group | Promise<Group>, name = 'default') {
    if (typeof name === 'object') warnOfUnknownOptions('TuttiStore', name, new Set())
    this.prefix = name
    this.#report = reporter(group)
    this.#opening = this.#open(group)
    this.#opening.catch(process.emitWarning)
  }

  /** Called by `express-rate-limit`. */
  init({ windowMs }: { readonly windowMs: number }): void {
    // The value may be a string from an environment variable.
    const ms = Number(windowMs)
    if (!(ms >= 1) || Number.isNaN(new Date(Date.now() + ms).getTime()))
      throw new TuttiError(
        'ERR_TUTTI_OPTION',
        `windowMs must be a positive number of milliseconds, not ${inspect(windowMs)}`,
      )
    this.#windowMs = Math.floor(ms)
  }

  get(key: string, nowMs = Date.now()): Count | undefined {
    return this.#count(keyOf(key), nowMs)
  }

  increment(key: string): Count {
    return this.#add(keyOf(key), 1, Date.now())
  }

  decrement(key: string): void {
    const nowMs = Date.now()
    if ((this.get(key, nowMs)?.totalHits ?? 0) > 0) this.#add(keyOf(key), -1, nowMs)
  }

  /** Resolves when every server has forgotten the hits of the key. */
  resetKey(key: string): Promise<void> {
    const reset = keyOf(key)
    this.#own.delete(reset)
    return this.#reset({ reset })
  }

  resetAll(): Promise<void> {
    this.#own.clear()
    return this.#reset({})
  }

  /** Stops sharing hits. The member stays in the group. */
  shutdown(): void {
    this.#opening.then(
      replica => replica.close(),
      () => {},
    )
  }

  async #open(group: Group | Promise<Group>): Promise<Replica<Windows, Change>> {
    const joined = await group
    this.#common = await joined.replicate<Windows, Change>(`rate limit ${this.prefix}`, {
      [APPROXIMATE]: true,
      expendable: true,
      initial: () => new Map(),
      apply: (windows, change) => this.#apply(windows, change),
    })
    this.#share(this.#common)
    return this.#common
  }

  #reset(change: { readonly reset?: Key }): Promise<void> {
    this.#resets.add(change)
    const sent = this.#opening.then(common => common.send(change)).finally(() => this.#resets.delete(change))
    // `limiter.resetKey` is declared to return nothing, so callers do not wait for it.
    sent.catch(error => this.#report(`rate limit ${this.prefix} was not reset`, error))
    return sent
  }

  /** Returns the shared window and the local window of a key, unless they have expired. */
  #windowsOf(key: Key, nowMs: number): Window[] {
    const isReset = [...this.#resets].some(({ reset = key }) => reset === key)
    return [isReset ? undefined : this.#common?.state.get(key), this.#own.get(key)].filter(
      window => window !== undefined && this.#endOf(window) > nowMs,
    ) as Window[]
  }

  #count(key: Key, nowMs: number): Count | undefined {
    const windows = this.#windowsOf(key, nowMs)
    if (windows.length === 0) return undefined
    const totalHits = windows.reduce((sum, { hits }) => sum + hits, 0)
    return { totalHits, resetTime: new Date(this.#endOf(windows[0])) }
  }

  /**
   * A window seems to begin in the future if a clock was ahead, or has been set back since. If that would more than
   * double its length, it runs from when this server first saw it. Smaller differences are left alone, so that the
   * servers agree.
   */
  #endOf(window: Window): number {
    const monotonicMs = monotonicNow()
    if (!this.#seenAtMs.has(window)) this.#seenAtMs.set(window, monotonicMs)
    const seenMs = Date.now() - Math.floor(monotonicMs - this.#seenAtMs.get(window)!)
    return (window.startMs > seenMs + this.#windowMs ? seenMs : window.startMs) + this.#windowMs
  }

  #add(key: Key, hits: number, nowMs: number): Count {
    const [present] = this.#windowsOf(key, nowMs)
    this.#addTo(this.#own, [key, present?.startMs ?? nowMs, hits])
    if (this.#common !== undefined) this.#share(this.#common)
    // The window may have ended within this call.
    return this.#count(key, nowMs) ?? { totalHits: hits, resetTime: new Date(nowMs) }
  }

  /**
   * Adds hits to the window of a key. Hits from a later window replace it, and hits from an earlier one are ignored.
   */
  #addTo(windows: Windows, [key, startMs, hits]: Hits): void {
    const windowMs = this.#windowMs
    // Hits from a clock that is ahead must not end the windows of other keys.
    const beganMs = Math.min(startMs, Date.now())
    const window = windows.get(key)
    if (window !== undefined && startMs < window.startMs + windowMs && !this.#isCutShort(window, startMs)) {
      if (startMs > window.startMs - windowMs) window.hits += hits
      return
    }
    // The map is ordered by the start of the windows, so the expired ones come first.
    const sizeMin = windows.size - EVICTIONS_MAX
    for (const [old, window] of windows) {
      if (windows.size <= sizeMin || this.#endOf(window) > beganMs) break
      windows.delete(old)
    }
    const next = { startMs, hits }
    this.#seenAtMs.set(next, monotonicNow())
    windows.delete(key)
    windows.set(key, next)
  }

  /**
   * Whether a window that starts in the future has already run its full length, so that hits with another start belong
   * to the next window.
   */
  #isCutShort(window: Window, startMs: number): boolean {
    if (startMs === window.startMs) return false
    const endMs = this.#endOf(window)
    return endMs < window.startMs + this.#windowMs && endMs <= Date.now()
  }

  #apply(windows: Windows, change: Change): undefined {
    if ('hits' in change) {
      for (const hits of change.hits) this.#addTo(windows, hits)
    } else if (change.reset === undefined) windows.clear()
    else windows.delete(change.reset)
  }

  /**
   * Sends this server's hits to the others, until there are no new ones. Hits that cannot be sent count at this server
   * alone.
   */
  async #share(common: Replica<Windows, Change>): Promise<void> {
    if (this.#isSharing) return
    this.#isSharing = true
    let keysMax = KEYS_MAX
    while (this.#own.size > 0) {
      await new Promise(resolve => setTimeout(resolve, INTERVAL_MS).unref())
      const own: [Key, Window][] = []
      for (const entry of this.#own) if (own.push(entry) >= keysMax) break
      const hits = own.map(([key, { startMs, hits }]): Hits => [key, startMs, hits])
      try {
        await common.send({ hits })
      } catch (error) {
        // The hits are sent again after any error, unless this member has left the group for good.
        if (hasCode(error, 'ERR_TUTTI_LEFT')) return
        if (hasCode(error, 'ERR_TUTTI_MESSAGE_SIZE') && hits.length > 1) keysMax = hits.length >> 1
        else if (!isLost(error)) this.#report(`rate limit ${this.prefix} cannot share its hits`, error)
        continue
      }
      for (const [i, [, window]] of own.entries()) this.#shared(hits[i], window)
    }
    this.#isSharing = false
  }

  /** Subtracts hits that have been shared from their local window, unless that has expired or been reset meanwhile. */
  #shared([key, , hits]: Hits, window: Window): void {
    if (this.#own.get(key) !== window) return
    window.hits -= hits
    if (window.hits === 0) this.#own.delete(key)
  }
}

/**
 * Normalises a key, because a `keyGenerator` may return any value from a request, or none. The result is short, and
 * every release decodes it unchanged.
 */
function keyOf(key: unknown): Key {
  if (typeof key === 'number') return key
  const text = typeof key === 'string' ? key : `\0${inspect(key)}`
  if (text.length <= KEY_CHARS_MAX && !/^\ufeff|\p{Surrogate}/u.test(text)) return text
  return `\0${createHash('sha256').update(text, 'utf16le').digest('base64')}`
}

/** Under the fake timers of a test, this clock must move with `Date`. */
const monotonicNow = (): number => globalThis.performance.now()
