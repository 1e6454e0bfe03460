import type { MemberContext } from '../../runtime/context.js'
import type { RequestSink, Requests } from '../requests/service.js'
import type { ResponderNotice, SendNotice } from './messages.js'
import { AnnouncedPrefixes } from './prefixes.js'

/** An announcement can be lost, so it is repeated at intervals that grow between these bounds. */
const INTERVAL_MS_MIN = 10
const INTERVAL_MS_MAX = 30_000
const INTERVAL_GROWTH = 2

type OnAnnounced = (prefixes: readonly number[]) => void

/** The responders of this member, and the callers that it keeps informed of them. */
export class OwnResponders {
  readonly #context: MemberContext
  readonly #requests: Requests
  readonly #tell: SendNotice
  readonly #onAnnounced: OnAnnounced
  /** By id. An id is never used again, so a request that has been declared refused cannot run later. */
  readonly #open = new Map<number, ResponderNotice>()
  /** Incarnations. */
  readonly #watchers = new Set<string>()
  readonly #prefixes = new AnnouncedPrefixes()
  #lastId = 0
  #intervalMs = INTERVAL_MS_MIN

  /** @param onAnnounced  stands in for the announcement at this member, which does not receive its own */
  constructor(context: MemberContext, requests: Requests, tell: SendNotice, onAnnounced: OnAnnounced) {
    this.#context = context
    this.#requests = requests
    this.#tell = tell
    this.#onAnnounced = onAnnounced
  }

  /** Returns a function after whose call the handler gets no more requests. */
  open(bus: string, pattern: string, handler: RequestSink): () => void {
    const id = ++this.#lastId
    const notice: ResponderNotice = ['open', id, bus, pattern]
    this.#open.set(id, notice)
    this.#requests.handlers.set(id, handler)
    for (const watcher of this.#watchers) this.#tell(watcher, notice)
    const hasNewPrefix = this.#prefixes.add(bus, pattern)
    // A program opens its responders in a row, and one announcement covers them all.
    if (hasNewPrefix || this.#open.size === 1) this.#context.driver.schedule(0, this.announceAgain)
    return () => this.#close(id)
  }

  onWatch(incarnation: string): void {
    this.#watchers.add(incarnation)
    for (const notice of this.#open.values()) this.#tell(incarnation, notice)
    this.#tell(incarnation, ['listed'])
  }

  forgetFormerMembers(): void {
    for (const watcher of this.#watchers)
      if (this.#context.member(watcher) === undefined) this.#watchers.delete(watcher)
  }

  /** Some members may not know of this one's responders. */
  readonly announceAgain = (): void => {
    if (this.#open.size === 0) return
    this.#intervalMs = INTERVAL_MS_MIN
    this.#announce()
  }

  readonly #announce = (): void => {
    const { driver, latestView } = this.#context
    // The first view of the next stint starts the announcements again.
    if (this.#open.size === 0 || latestView === null) return
    const { hashes } = this.#prefixes
    driver.announceResponders(hashes)
    this.#onAnnounced(hashes)
    driver.cancel(this.#announce)
    driver.after(this.#intervalMs, this.#announce)
    this.#intervalMs = Math.min(this.#intervalMs * INTERVAL_GROWTH, INTERVAL_MS_MAX)
  }

  #close(id: number): void {
    if (!this.#open.delete(id)) return
    this.#requests.handlers.delete(id)
    for (const watcher of this.#watchers) this.#tell(watcher, ['close', id, this.#requests.lastIdFrom(watcher) ?? null])
  }
}
