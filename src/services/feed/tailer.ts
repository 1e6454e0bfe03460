// A tailer always keeps the newest live messages in its tail. What lies between its position and the tail is a hole,
// which it reads from a server's log:
//
//   taken ──► position │ pages │ hole │ tail: live messages ──► durable │ not yet durable
//
// A start in the past, a slow reader and an exclusion all just make a hole. So there is no mode to switch.
// docs/internals/feed.md has the rules.

import type { Position } from '../../base/archive.js'
import type { Delivery } from '../../base/delivery.js'
import type { ClockPort } from '../../base/ports.js'
import { Fifo } from '../../runtime/fifo.js'
import type { PageQuery } from './client.js'
import type { Entry, Selection, Start } from './messages.js'
import type { Page } from './page.js'
import { Selector } from './selector.js'
import { Tail } from './tail.js'

/** The next page travels while the reader takes this one. */
const PAGES_MAX = 2

/** Where a tailer begins: after a position or a token, at the oldest message, at its opening, or at a time. */
export type TailerOrigin =
  | Position
  | { readonly token: number }
  | 'start'
  | 'now'
  | { readonly timeOfDayMs: number }
  | { readonly ageMs: number }

/** A position, with the token that its message has or would have. */
export interface TokenPosition extends Position {
  readonly token: number
}

export interface TailerHost {
  readonly clock: Pick<ClockPort, 'now' | 'timeOfDay'>
  /** The last position that this member has delivered in its stint, and the last one that is known to be durable. */
  readonly delivered: TokenPosition | undefined
  readonly durable: TokenPosition | undefined
  /** See `FeedClient.fetch`. */
  fetch(query: PageQuery): Promise<Page | undefined>
  nextTurn(): Promise<void>
  onClosed(tailer: Tailer): void
}

/** Reads the durable messages of a selection from some position on, each once, and holds up no sender. */
export class Tailer {
  readonly #host: TailerHost
  readonly #selection: Selection
  readonly #selector: Selector
  readonly #tailMax: number
  readonly #openedAtMs: number
  #origin: TailerOrigin
  /** The tailer begins no later than after this token. */
  #tokenMax: number
  /** The selected messages up to here have been taken. Undefined until a server has found the origin. */
  #position: Position | undefined
  readonly #pages = new Fifo<Page>()
  /** The end of the last page, or else the position. */
  #readTo: Position | undefined
  /** Undefined between stints. */
  #tail: Tail | undefined
  /** The tail of the stint in which a server has confirmed that `#readTo` is part of the group's history. */
  #confirmed: Tail | undefined
  #isFetching = false
  /** No further message arrives. The error follows the last one. */
  #end: { readonly error?: unknown } | undefined
  #change: PromiseWithResolvers<void> | undefined

  /** @param tailMax  the number of live messages that it keeps, if they fit into 16 MiB */
  constructor(host: TailerHost, selection: Selection, origin: TailerOrigin, tailMax = Number.POSITIVE_INFINITY) {
    const isObject = typeof origin === 'object'
    this.#host = host
    this.#selection = selection
    this.#selector = new Selector(selection)
    this.#tailMax = tailMax
    this.#openedAtMs = host.clock.now()
    this.#origin = isObject && 'timeOfDayMs' in origin && origin.timeOfDayMs >= host.clock.timeOfDay() ? 'now' : origin
    this.#tokenMax = isObject && 'token' in origin ? origin.token : Number.POSITIVE_INFINITY
    if (isObject && 'tag' in origin) this.#position = this.#readTo = origin
    this.onStint(host.delivered)
  }

  get selection(): Selection {
    return this.#selection
  }

  /** Also passes the messages that are not selected, so it does not expire while the selection is quiet. */
  get position(): Position | undefined {
    return this.#position
  }

  /** Whether the reader has taken every message that is known to be durable, including all before this stint. */
  get isCurrent(): boolean {
    return this.#isLive && this.#pages.size === 0 && !this.#hasDurable
  }

  /** Whether the remaining messages come from the multicast, and not from a log. */
  get isLive(): boolean {
    return this.#isLive
  }

  /** Whether a selected message has arrived and has not been taken. It may not be durable yet. */
  get hasUntaken(): boolean {
    return this.#pages.size > 0 || (this.#isLive && this.#tail!.first !== undefined)
  }

  /** Whether `shift` will return no further message. */
  get isEnded(): boolean {
    return this.#end !== undefined && this.#pages.size === 0
  }

  /**
   * Takes the next message. Returns undefined if there is none now: wait for `changed` then, unless it `isEnded`.
   * @throws TuttiError  after the last message, if the next ones cannot be read
   */
  shift(): Entry | undefined {
    const page = this.#pages.first
    const entry = page === undefined ? this.#shiftLive() : page.entries.shift()
    if (entry === undefined) return undefined
    this.#position = entry
    if (page === undefined || page.entries.size === 0) {
      this.#advance()
      this.#fetchIfDue()
    }
    return entry
  }

  /** Resolves when `shift` or a getter may have another result. */
  changed(): Promise<void> {
    this.#change ??= Promise.withResolvers()
    return this.#change.promise
  }

  /** The durable messages that have arrived can still be taken. */
  end(error?: unknown): void {
    if (this.#end !== undefined) return
    this.onStint(undefined)
    this.#end = error === undefined ? {} : { error }
    this.#host.onClosed(this)
  }

  /** Like `end`, but discards those messages. The position stays. */
  close(): void {
    this.end()
    this.#end = {}
    this.#pages.takeAll()
  }

  /** @param after  see `Tail.add` */
  onDelivery(delivery: Delivery, tag: number, after: number): void {
    this.#tail?.add(delivery, tag, after)
  }

  /** The live messages have a gap. They continue after that position, or else in a later stint. */
  onStint(mark: TokenPosition | undefined): void {
    this.#advance()
    if (this.#isLive) this.#saveTail()
    // A restart may give the token of the opening to a later message. A time is never too late.
    if (mark === undefined && this.#origin === 'now') this.#origin = { ageMs: 0 }
    this.#tokenMax = Math.min(this.#tokenMax, mark?.token ?? Number.POSITIVE_INFINITY)
    this.#tail = mark && new Tail(this.#selector, mark.index, this.#tailMax)
    this.#wake()
  }

  /** Messages have arrived, or have become durable. */
  onProgress(): void {
    this.#advance()
    this.#fetchIfDue()
    this.#wake()
  }

  #shiftLive(): Entry | undefined {
    if (this.#end?.error !== undefined) throw this.#end.error
    if (!this.#isLive || !this.#hasDurable) return undefined
    const entry = this.#tail!.shift()
    this.#readTo = entry
    return entry
  }

  /** Moves the position as far as it can go without passing an untaken message. It follows every change. */
  #advance(): void {
    while (this.#pages.first?.entries.size === 0) this.#position = this.#pages.shift()!.end
    if (!this.#isLive) return
    const tail = this.#tail!
    while (tail.first !== undefined && tail.first.index <= this.#readTo!.index) tail.shift()
    const { durable } = this.#host
    if (this.#pages.size === 0 && durable !== undefined && durable.index > this.#readTo!.index && !this.#hasDurable)
      this.#position = this.#readTo = durable
  }

  /** A page that is under way would repeat what is taken from the tail meanwhile. */
  get #isLive(): boolean {
    const tail = this.#tail
    return tail !== undefined && tail === this.#confirmed && !this.#isFetching && this.#readTo!.index >= tail.after
  }

  get #hasDurable(): boolean {
    const { first } = this.#tail!
    return first !== undefined && first.index <= (this.#host.durable?.index ?? 0)
  }

  /** Turns the durable part of the tail into a page. */
  #saveTail(): void {
    const { durable } = this.#host
    if (durable === undefined || durable.index <= this.#readTo!.index) return
    const entries = new Fifo<Entry>()
    while (this.#hasDurable) entries.push(this.#tail!.shift())
    this.#pages.push({ entries, end: durable })
    this.#readTo = durable
    this.#advance()
  }

  #fetchIfDue(): void {
    if (this.#isFetching || this.#end !== undefined || this.#isLive || this.#pages.size >= PAGES_MAX) return
    const { durable } = this.#host
    if (durable === undefined || this.#tail === undefined) return
    // An origin lies no later than the beginning of the tail, and a position must be durable.
    const isDue =
      this.#readTo === undefined
        ? durable.index >= this.#tail.began
        : this.#confirmed !== this.#tail || durable.index > this.#readTo.index
    if (isDue) void this.#fetch(this.#tail)
  }

  /**
   * The page may overlap the tail, and must be allowed to. A full tail moves on while the page is on its way, so a
   * request for the hole alone would leave a new hole each time.
   */
  async #fetch(tail: Tail): Promise<void> {
    const isWanted = (): boolean => tail === this.#tail
    const known = this.#readTo
    let durable = this.#host.durable!
    const upTo = (): number => {
      durable = this.#host.durable!
      return durable.index
    }
    this.#isFetching = true
    try {
      const query = { selection: this.#selection, start: () => this.#start(), upTo, isWanted }
      const page = await this.#host.fetch(query)
      if (page !== undefined && isWanted()) {
        const { entries, end } = page
        this.#readTo = end.index === known?.index ? known : end.index === durable.index ? durable : end
        this.#pages.push({ entries, end: this.#readTo })
        this.#confirmed = tail
      }
    } catch (error) {
      this.end(error)
    }
    this.#isFetching = false
    this.#advance()
    this.#fetchIfDue()
    // The request leaves at the end of the turn. A reader that ran first would keep the server idle meanwhile.
    if (this.#isFetching) await this.#host.nextTurn()
    this.#wake()
  }

  #start(): Start {
    const [origin, token] = [this.#origin, this.#tokenMax]
    if (this.#readTo !== undefined) return ['after', this.#readTo.tag, this.#readTo.index]
    if (origin === 'start') return ['oldest', 0]
    if (origin !== 'now' && 'timeOfDayMs' in origin) return ['time', origin.timeOfDayMs, token]
    if (origin === 'now' || !('ageMs' in origin)) return ['token', token]
    return ['age', origin.ageMs + this.#host.clock.now() - this.#openedAtMs, token]
  }

  #wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }
}
