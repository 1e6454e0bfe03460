import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import type { Group, Replica, TuttiError } from 'tutti'
import { isLost, optionError } from '../base/errors.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { asMs, withTimeAdvice } from '../base/input/quantities.js'
import { hasCode, type ReportFailure, reporter, warnOfFailure } from '../recipes/reporter.js'
import { RATE_LIMIT_PREFIX } from '../services/machines/adapters.js'
import {
  forget,
  type Hits,
  type LimitChange,
  type LimitKey,
  type LimitWindow,
  type LimitWindows,
  WindowRules,
  windowsMachine,
} from '../services/machines/rate-limit.js'

/** How long a server collects hits before it sends them to the others. */
const INTERVAL_MS = 20
/** The maximum number of keys in one message. */
const KEYS_MAX = 10_000
/** A longer key is replaced by its hash. */
const KEY_CHARS_MAX = 1_024

interface Count {
  readonly totalHits: number
  readonly resetTime: Date
}

/**
 * A store for `express-rate-limit` in which the servers of a group share the hit count of each key. No request waits
 * for another server, so the hits of the last few milliseconds may exceed a limit. A server that cannot reach the
 * others counts on its own.
 */
export class TuttiStore {
  /** Name of the limit. */
  readonly prefix: string
  /** Under the fake timers of a test, the monotonic clock must move with `Date`. */
  readonly #rules = new WindowRules({ now: () => globalThis.performance.now(), timeOfDay: () => Date.now() })
  /** Why the group will never share this limit. */
  #refusal: unknown
  /** What is wrong with `windowMs`. `express-rate-limit` only logs an error of `init`, and goes on. */
  #optionError: TuttiError | undefined
  /** The token of the last change that this server has applied. */
  #seen: bigint | undefined
  readonly #opening: Promise<Replica<LimitWindows, LimitChange>>
  /** The hits that all servers share. Undefined until this server has joined. */
  #common: Replica<LimitWindows, LimitChange> | undefined
  /** The hits at this server that have not been shared yet. */
  readonly #own: LimitWindows = new Map()
  /** The resets in flight. This server already ignores the shared hits of their keys. */
  readonly #resets = new Set<{ readonly reset?: LimitKey }>()
  readonly #report: ReportFailure
  #isSharing = false

  /** @param name  the name of the limit. Each limit of an application needs its own store and name */
  constructor(group: Group | Promise<Group>, name = 'default') {
    if (typeof name === 'object') throw optionError('TuttiStore has no options: pass the name of the limit as a string')
    refuseForeignGroup(group)
    this.prefix = name
    this.#report = reporter(group)
    this.#opening = this.#open(group)
    this.#opening.catch(error => warnOfFailure(group, `rate limit ${name} is not shared`, error))
  }

  /** Called by `express-rate-limit`. */
  init({ windowMs }: { readonly windowMs: number }): void {
    // The value may be a string from an environment variable.
    const ms = Number(asMs(windowMs))
    if (!(ms >= 1) || Number.isNaN(new Date(Date.now() + ms).getTime())) {
      const problem = `windowMs must be a positive number of milliseconds, not ${inspect(windowMs)}`
      this.#optionError = optionError(withTimeAdvice(problem, windowMs))
      throw this.#optionError
    }
    this.#optionError = undefined
    this.#rules.windowMs = Math.floor(ms)
  }

  get(key: string, nowMs = Date.now()): Count | undefined {
    return this.#count(keyOf(key), nowMs)
  }

  /**
   * @throws TuttiError if `init` has failed, or if the group has refused the limit, which would otherwise count for
   *   each process alone
   */
  increment(key: string): Count {
    if (this.#optionError !== undefined) throw this.#optionError
    if (this.#refusal !== undefined) throw this.#refusal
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

  async #open(group: Group | Promise<Group>): Promise<Replica<LimitWindows, LimitChange>> {
    const joined = await group
    try {
      refuseForeignGroup(joined)
      this.#common = await joined.replicate(RATE_LIMIT_PREFIX + this.prefix, windowsMachine(this.#rules))
    } catch (error) {
      if (!hasCode(error, 'ERR_TUTTI_LEFT')) this.#refusal = error
      throw error
    }
    this.#common.on('change', (change, { token, from }) => {
      this.#seen = token
      // This server has dropped its hits in the call of its own reset, and later hits count.
      if (!('hits' in change) && from.incarnation !== joined.self.incarnation) forget(this.#own, change.reset)
    })
    this.#share(this.#common)
    return this.#common
  }

  #reset(change: { readonly reset?: LimitKey }): Promise<void> {
    this.#resets.add(change)
    const sent = this.#opening.then(common => common.send(change)).finally(() => this.#resets.delete(change))
    // `limiter.resetKey` is declared to return nothing, so callers do not wait for it.
    sent.catch(error => this.#report(`rate limit ${this.prefix} was not reset`, error))
    return sent
  }

  /** Returns the shared window and the local window of a key, unless they have expired. */
  #windowsOf(key: LimitKey, nowMs: number): LimitWindow[] {
    const isReset = [...this.#resets].some(({ reset = key }) => reset === key)
    return [isReset ? undefined : this.#common?.state.get(key), this.#own.get(key)].filter(
      window => window !== undefined && this.#rules.endOf(window) > nowMs,
    ) as LimitWindow[]
  }

  #count(key: LimitKey, nowMs: number): Count | undefined {
    const windows = this.#windowsOf(key, nowMs)
    if (windows.length === 0) return undefined
    const totalHits = windows.reduce((sum, { hits }) => sum + hits, 0)
    return { totalHits, resetTime: new Date(this.#rules.endOf(windows[0])) }
  }

  #add(key: LimitKey, hits: number, nowMs: number): Count {
    const [present] = this.#windowsOf(key, nowMs)
    this.#rules.add(this.#own, [key, present?.startMs ?? nowMs, hits])
    if (this.#common !== undefined) this.#share(this.#common)
    // The window may have ended within this call.
    return this.#count(key, nowMs) ?? { totalHits: hits, resetTime: new Date(nowMs) }
  }

  /**
   * Sends this server's hits to the others, until there are no new ones. Hits that cannot be sent count at this server
   * alone.
   */
  async #share(common: Replica<LimitWindows, LimitChange>): Promise<void> {
    if (this.#isSharing) return
    this.#isSharing = true
    let keysMax = KEYS_MAX
    while (this.#own.size > 0) {
      await new Promise(resolve => setTimeout(resolve, INTERVAL_MS).unref())
      const own: [LimitKey, LimitWindow][] = []
      for (const entry of this.#own) if (own.push(entry) >= keysMax) break
      const hits = own.map(([key, { startMs, hits }]): Hits => [key, startMs, hits])
      try {
        await common.send({ hits, windowMs: this.#rules.windowMs, seen: this.#seen })
      } catch (error) {
        // The hits are sent again after any error, unless this member has left the group for good.
        if (hasCode(error, 'ERR_TUTTI_LEFT')) return
        if (hasCode(error, 'ERR_TUTTI_MESSAGE_SIZE') && hits.length > 1) keysMax = hits.length >> 1
        else if (!isLost(error)) this.#report(`rate limit ${this.prefix} cannot share its hits`, error)
        continue
      }
      for (const [i, [, window]] of own.entries()) this.#onShared(hits[i], window)
    }
    this.#isSharing = false
  }

  /** Subtracts hits that have been shared from their local window, unless that has expired or been reset meanwhile. */
  #onShared([key, , hits]: Hits, window: LimitWindow): void {
    if (this.#own.get(key) !== window) return
    window.hits -= hits
    if (window.hits === 0) this.#own.delete(key)
  }
}

/**
 * Normalises a key, because a `keyGenerator` may return any value from a request, or none. The result is short, and
 * the others decode it unchanged.
 */
function keyOf(key: unknown): LimitKey {
  if (typeof key === 'number') return key
  const text = typeof key === 'string' ? key : `\0${inspect(key)}`
  if (text.length <= KEY_CHARS_MAX && !/^\ufeff|\p{Surrogate}/u.test(text)) return text
  return `\0${createHash('sha256').update(text, 'utf16le').digest('base64')}`
}
