// Readers with the same start share one request. A request also names the patterns of the readers that stand a little
// further on, and its page serves every reader whose place and pattern it covers. From then on, they are at one place.
//
// A reader never relies on the request of another place, which may fail or wait for long. It makes its own, and
// withdraws from that if another page comes first. The client sends one request at a time, so most are never sent.

import type { Position } from '../../base/archive.js'
import type { PageQuery } from './client.js'
import { firstAfter, memoryOf } from './entries.js'
import type { Entry, Selection, Start } from './messages.js'
import type { Page } from './page.js'
import type { PageStore, Slice } from './page-queue.js'
import { EVERYTHING, type Selector } from './selector.js'

/** With more patterns than fit into this size, a request asks for the whole bus. */
const PATTERNS_BYTES_MAX = 32 << 10
/** The most that MessagePack adds to such a string. */
const STRING_HEAD_BYTES = 3

export interface PagerHost {
  readonly durable: Position | undefined
  readonly requestBytesMax: number
  /** See `FeedClient.fetch`. */
  fetch(query: PageQuery): Promise<Page | undefined>
  nextTurn(): Promise<void>
}

/** Where the messages begin that a reader lacks. */
export interface TailerHole {
  /** Equal for holes with the same start. */
  readonly key: string
  start(): Start
  /** The hole begins after this index. Undefined if only a server can tell. */
  readonly index?: number
  /** The position with that index, if the reader knows it. */
  readonly position?: Position
  /** Whether that index is known to belong to the history of this stint. */
  readonly isConfirmed?: boolean
}

export interface PageReader {
  readonly pattern: string
  /** The slice continues at the reader's hole, and confirms its place. The pager has forgotten the reader. */
  onPage(slice: Slice): void
  wake(): void
  end(error: unknown): void
}

interface Request {
  readonly hole: TailerHole
  /** The readers that wait for it. */
  readonly readers: Set<PageReader>
  /** Settled as late as possible, so that further readers can join. */
  patterns?: ReadonlySet<string>
}

/** A page, and what its request tells about it. */
interface Answer {
  readonly request: Request
  readonly entries: readonly Entry[]
  readonly end: Position
}

const covers = ({ patterns }: Request, { pattern }: PageReader): boolean =>
  patterns === undefined || patterns.has(pattern) || patterns.has(EVERYTHING)

/** Fetches the pages for all readers of a bus. */
export class Pager {
  readonly #host: PagerHost
  readonly #selection: Selection
  readonly #selector: Selector
  readonly #store: PageStore
  /** The readers that would take a page. */
  readonly #holes = new Map<PageReader, TailerHole>()
  /** The readers that wait for one. */
  readonly #waiting = new Map<PageReader, Request>()
  /** The latest request for each start, by the key of its hole. */
  readonly #requests = new Map<string, Request>()
  /** The requests that the host does not know yet. */
  readonly #fresh: Request[] = []
  /** A request includes the readers up to this many indexes ahead. The patterns of others would only bloat its page. */
  #reach = 0

  /** @param selector  has the patterns of the readers */
  constructor(host: PagerHost, selection: Selection, selector: Selector, store: PageStore) {
    this.#host = host
    this.#selection = selection
    this.#selector = selector
    this.#store = store
  }

  /** The reader takes a page that others fetch. Its hole must stay the same until it is forgotten. */
  offer(reader: PageReader, hole: TailerHole): void {
    this.#holes.set(reader, hole)
  }

  /** Like `offer`, but also makes sure that a page comes. */
  demand(reader: PageReader, hole: TailerHole): void {
    this.offer(reader, hole)
    let request = this.#requests.get(hole.key)
    if (request === undefined || !covers(request, reader)) {
      request = { hole, readers: new Set() }
      this.#requests.set(hole.key, request)
      if (this.#fresh.push(request) === 1) queueMicrotask(() => this.#fetchFresh())
    }
    request.readers.add(reader)
    this.#waiting.set(reader, request)
  }

  isWaiting(reader: PageReader): boolean {
    return this.#waiting.has(reader)
  }

  forget(reader: PageReader): void {
    if (!this.#holes.delete(reader)) return
    const request = this.#waiting.get(reader)
    if (request === undefined) return
    this.#waiting.delete(reader)
    request.readers.delete(reader)
    if (request.readers.size === 0 && this.#requests.get(request.hole.key) === request)
      this.#requests.delete(request.hole.key)
  }

  /** The earliest start goes first, because its page may serve the others. */
  #fetchFresh(): void {
    const requests = this.#fresh.splice(0).filter(({ readers }) => readers.size > 0)
    requests.sort((a, b) => (a.hole.index ?? -1) - (b.hole.index ?? -1))
    for (const request of requests) void this.#fetch(request)
  }

  /**
   * The page may overlap the tail, and must be allowed to. A full tail moves on while the page is on its way, so a
   * request for the hole alone would leave a new hole each time.
   */
  async #fetch(request: Request): Promise<void> {
    const { hole, readers } = request
    const host = this.#host
    const select = (): Selection => this.#selectionOf(request)
    let durable = host.durable!
    let page: Page | undefined
    try {
      page = await host.fetch({
        get selection(): Selection {
          return select()
        },
        start: hole.start,
        upTo: (): number => {
          durable = host.durable!
          return durable.index
        },
        isWanted: () => readers.size > 0,
      })
    } catch (error) {
      // Many starts often fail together, and each of their requests would list the patterns of the others.
      this.#reach = 0
      for (const reader of [...readers]) reader.end(error)
    }
    if (page === undefined || readers.size === 0) return
    const { index } = page.end
    const end = index === hole.position?.index ? hole.position : index === durable.index ? durable : page.end
    const entries = page.entries.takeAll()
    // A page that ends at the durable index could have reached further.
    const reach = 2 * (index - (hole.index ?? entries[0]?.index ?? index))
    this.#reach = index < durable.index ? reach : Math.max(this.#reach, reach)
    const served = this.#serve({ request, entries, end })
    this.#store.onArrival()
    if (this.#fresh.length > 0) {
      this.#fetchFresh()
      // The request leaves at the end of the turn. A reader that ran first would keep the server idle meanwhile.
      await host.nextTurn()
    }
    for (const reader of served) reader.wake()
  }

  #selectionOf(request: Request): Selection {
    request.patterns ??= this.#patternsOf(request)
    const { bus } = this.#selection
    if (bus === undefined) return this.#selection
    const [{ name }, patterns] = [bus, [...request.patterns]]
    const narrowed = patterns.length === 1 ? { name, pattern: patterns[0] } : { name, pattern: EVERYTHING, patterns }
    return { ...this.#selection, bus: narrowed }
  }

  #patternsOf({ hole: { index: first }, readers }: Request): Set<string> {
    const patterns = new Set(readers.values().map(({ pattern }) => pattern))
    if (first !== undefined)
      for (const [{ pattern }, { index = -1 }] of this.#holes)
        if (index >= first && index <= first + this.#reach) patterns.add(pattern)
    const bytes = patterns.values().reduce((sum, pattern) => sum + STRING_HEAD_BYTES + Buffer.byteLength(pattern), 0)
    const isTooLong = patterns.size > 1 && bytes > Math.min(PATTERNS_BYTES_MAX, this.#host.requestBytesMax / 2)
    return isTooLong || patterns.has(EVERYTHING) ? new Set([EVERYTHING]) : patterns
  }

  /** Returns the readers that have got a slice. */
  #serve(answer: Answer): PageReader[] {
    const { request, entries, end } = answer
    const served = [...this.#holes].filter(
      ([reader, hole]) => request.readers.has(reader) || (covers(request, reader) && continues(answer, hole)),
    )
    const lists = this.#divide(answer, new Set(served.map(([{ pattern }]) => pattern)))
    const memory = { bytes: memoryOf(entries) }
    // All of them leave their requests first, so that none joins this one again.
    for (const [reader] of served) this.forget(reader)
    for (const [reader, { index = -1 }] of served) {
      const list = lists.get(reader.pattern)!
      reader.onPage({ memory, entries: list, at: firstAfter(list, index), to: list.length, end })
    }
    return served.map(([reader]) => reader)
  }

  /** Returns the entries of each pattern. */
  #divide({ request, entries }: Answer, patterns: ReadonlySet<string>): Map<string, readonly Entry[]> {
    const [first] = patterns
    if (patterns.size === 1 && request.patterns?.size === 1 && request.patterns.has(first))
      return new Map([[first, entries]])
    const lists = new Map(patterns.values().map((pattern): [string, Entry[]] => [pattern, []]))
    for (const entry of entries)
      for (const pattern of this.#selector.patternsOf(entry.bytes, entry.start, entry.end - entry.start))
        lists.get(pattern)?.push(entry)
    return lists
  }
}

/**
 * Whether the page continues at that hole. A view has consecutive indexes, so the page confirms a position between
 * two others with its tag.
 */
function continues({ request: { hole: first }, entries, end }: Answer, hole: TailerHole): boolean {
  const { index, position, isConfirmed } = hole
  if (index === undefined || first.index === undefined || index < first.index || index > end.index) return false
  // A reader that would gain nothing keeps its own request.
  if (isConfirmed) return index < end.index || position === undefined
  const at = firstAfter(entries, index)
  const before = at > 0 ? entries[at - 1] : first.position
  const after = before?.index === index ? before : (entries[at] ?? end)
  return before?.tag === position!.tag && after.tag === position!.tag
}
