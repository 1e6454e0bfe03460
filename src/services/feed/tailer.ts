// A tailer always keeps the newest live messages in its tail. What lies between its position and the tail is a hole,
// which it reads from a server's log:
//
//   taken ──► position │ pages │ hole │ tail: live messages ──► durable │ not yet durable
//
// A start in the past, a slow reader and an exclusion all just make a hole. So there is no mode to switch.
// docs/internals/feed.md has the rules.

import type { Position } from '../../base/archive.js'
import type { ClockPort } from '../../base/ports.js'
import type { Entry, Selection, Start } from './messages.js'
import { PAGES_AHEAD, type PageHolder, PageQueue, type PageStore, type Slice } from './page-queue.js'
import type { PageReader, Pager, TailerHole } from './pager.js'
import { EVERYTHING, type Selector } from './selector.js'
import type { Tail, TailPlace, TailReader } from './tail.js'

/** A tailer takes the pages that others have fetched until it has this many. So it can lag, and still share them. */
const PAGES_MAX = 8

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

/** What the tailers of a bus share. */
export interface Commons {
  readonly host: { readonly clock: Pick<ClockPort, 'now' | 'timeOfDay'>; readonly durable: Position | undefined }
  readonly selector: Selector
  readonly store: PageStore
  readonly pager: Pager
  /** Calls the tailer's `onDurable` once. */
  awaitDurable(tailer: Tailer): void
  onEnded(tailer: Tailer): void
}

/** Reads the durable messages of a selection from some position on, each once, and holds up no sender. */
export class Tailer implements TailReader, PageReader, PageHolder {
  readonly selection: Selection
  readonly pattern: string
  readonly selector: Selector
  readonly #commons: Commons
  readonly #tailMax: number
  readonly #openedAtMs: number
  #origin: TailerOrigin
  /** The tailer begins no later than after this token. */
  #tokenMax: number
  readonly #pages: PageQueue
  /** It fetches until it has this many pages. After it has lost messages, it fetches only what the reader asks for. */
  #pagesAhead = PAGES_AHEAD
  /** It has lost messages, and the reader has not come back since. */
  #isStalled = false
  #isAsking = false
  /** Undefined between stints. */
  #place: TailPlace | undefined
  /** Whether a server has confirmed in this stint that the end of the pages is part of the group's history. */
  #isConfirmed = false
  #isLive = false
  /** No further message arrives. The error follows the last one. */
  #end: { readonly error?: unknown } | undefined
  #change: PromiseWithResolvers<void> | undefined

  /** It begins with `onStint`. */
  constructor(commons: Commons, selection: Selection, origin: TailerOrigin, tailMax: number) {
    const { clock } = commons.host
    const isObject = typeof origin === 'object'
    this.selection = selection
    this.pattern = selection.bus?.pattern ?? EVERYTHING
    this.selector = commons.selector
    this.#commons = commons
    this.#pages = new PageQueue(commons.store, this)
    this.#tailMax = tailMax
    this.#openedAtMs = clock.now()
    this.#origin = isObject && 'timeOfDayMs' in origin && origin.timeOfDayMs >= clock.timeOfDay() ? 'now' : origin
    this.#tokenMax = isObject && 'token' in origin ? origin.token : Number.POSITIVE_INFINITY
    if (isObject && 'tag' in origin) this.#pages.pass(origin)
  }

  /**
   * The selected messages up to here have been taken. Undefined until a server has found the origin.
   * It also passes the messages that are not selected, so it does not expire while the selection is quiet.
   */
  get position(): Position | undefined {
    this.#advance()
    return this.#pages.position
  }

  /** Whether the reader has taken every message that is known to be durable, including all before this stint. */
  get isCurrent(): boolean {
    return this.#isLive && this.#pages.size === 0 && !this.#hasDurable
  }

  /** Whether the remaining messages come from the multicast, and not from a log. */
  get isLive(): boolean {
    return this.#isLive
  }

  /** Whether the last call of `shift` has found nothing. */
  get isAsking(): boolean {
    return this.#isAsking
  }

  /** Whether a selected message has arrived and has not been taken. It may not be durable yet. */
  get hasUntaken(): boolean {
    return this.#pages.size > 0 || (this.#isLive && this.#place!.size > 0)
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
    const wasStalled = this.#isStalled
    this.#isStalled = this.#isAsking = false
    const entry = this.#pages.size > 0 ? this.#pages.shift() : this.#shiftLive()
    this.#isAsking = entry === undefined
    if (wasStalled || this.#isAsking) this.#update()
    return entry
  }

  /** After `shift` has found nothing, resolves when it may find more, or when the tailer may be current or ended. */
  changed(): Promise<void> {
    this.#change ??= Promise.withResolvers()
    return this.#change.promise
  }

  /** Its pages can still be taken. */
  end(error?: unknown): void {
    if (this.#end !== undefined) return
    this.#advance()
    this.#place?.close()
    this.#leaveStint()
    this.#end = error === undefined ? {} : { error }
    this.#commons.onEnded(this)
    this.wake()
  }

  /** Like `end`, but discards the pages. The position stays. */
  close(): void {
    this.end()
    this.#end = {}
    this.#pages.truncate(0)
  }

  /** The live messages have a gap. They continue in that tail after that position, or else in a later stint. */
  onStint(tail: Tail | undefined, mark: TokenPosition | undefined): void {
    const { durable } = this.#commons.host
    // The durable part of the old tail becomes a page. The old place stays open, so that the strand keeps that part.
    if (this.#isLive && durable !== undefined && durable.index > this.#pages.readTo!.index)
      this.#pages.push(this.#place!.sliceTo(durable))
    this.#leaveStint()
    // A restart may give the token of the opening to a later message. A time is never too late.
    if (mark === undefined && this.#origin === 'now') this.#origin = { ageMs: 0 }
    this.#tokenMax = Math.min(this.#tokenMax, mark?.token ?? Number.POSITIVE_INFINITY)
    this.#place = tail?.open(this, mark!.index, this.#tailMax)
    this.#update()
    this.wake()
  }

  onTailChanged(): void {
    if (!this.#isLive) return
    if (this.#pages.readTo!.index < this.#place!.after) this.#onLoss()
    else this.#update()
  }

  onDurable(): void {
    this.#update()
    if (this.#isLive && this.#hasDurable) this.wake()
  }

  onPage(slice: Slice): void {
    // The token is durable now. The tailer needs it again if it loses this page before it has a position.
    if (this.#origin === 'now') this.#origin = { token: this.#tokenMax }
    this.#pages.push(slice)
    this.#isConfirmed = true
    this.#update()
  }

  onPageTaken(isWhole: boolean): void {
    if (isWhole) this.#pagesAhead = PAGES_AHEAD
    this.#update()
  }

  onPagesCut(): void {
    this.#commons.pager.forget(this)
    this.#isConfirmed &&= this.#pages.readTo !== undefined
    this.#onLoss()
  }

  wake(): void {
    this.#change?.resolve()
    this.#change = undefined
  }

  #shiftLive(): Entry | undefined {
    if (this.#end?.error !== undefined) throw this.#end.error
    if (!this.#isLive || !this.#hasDurable) return undefined
    const entry = this.#place!.shift()
    this.#pages.pass(entry)
    return entry
  }

  get #hasDurable(): boolean {
    const { first } = this.#place!
    return first !== undefined && first.index <= (this.#commons.host.durable?.index ?? 0)
  }

  #leaveStint(): void {
    this.#place = undefined
    this.#isConfirmed = this.#isLive = false
    this.#commons.pager.forget(this)
  }

  /** Pages that it fetched ahead would probably be lost again. */
  #onLoss(): void {
    this.#isStalled = !this.#isAsking
    this.#pagesAhead = 0
    this.#update()
  }

  /** Moves the position past the messages of other selections. An idle tailer does that only when it matters. */
  #advance(): void {
    const { durable } = this.#commons.host
    if (!this.#isLive || this.#pages.size > 0 || durable === undefined || this.#hasDurable) return
    if (durable.index > this.#pages.position!.index) this.#pages.pass(durable)
  }

  /** Decides where the next messages come from, and arranges to hear of them. It follows every change. */
  #update(): void {
    const place = this.#place
    if (place === undefined) return
    const { readTo } = this.#pages
    this.#isLive = this.#isConfirmed && readTo!.index >= place.after
    if (!this.#isLive) return this.#fillHole(place, readTo)
    place.skip(readTo!.index)
    this.#advance()
    if (this.#isAsking && place.size > 0) this.#commons.awaitDurable(this)
  }

  #fillHole({ began }: TailPlace, readTo: Position | undefined): void {
    const { pager, host } = this.#commons
    const { size } = this.#pages
    if (this.#isStalled || size >= PAGES_MAX || pager.isWaiting(this)) return
    const hole = readTo === undefined ? this.#holeAtOrigin(began) : holeAfter(readTo, this.#isConfirmed)
    pager.offer(this, hole)
    if (size >= this.#pagesAhead && (size > 0 || !this.#isAsking)) return
    // An origin lies no later than the beginning of the tail, and a position must be durable.
    const indexMin = readTo === undefined ? began : this.#isConfirmed ? readTo.index + 1 : 0
    if (host.durable !== undefined && host.durable.index >= indexMin) pager.demand(this, hole)
    else this.#commons.awaitDurable(this)
  }

  #holeAtOrigin(began: number): TailerHole {
    const [origin, token] = [this.#origin, this.#tokenMax]
    if (origin === 'start') return holeAt(['oldest', 0])
    if (origin === 'now') return { index: began, isConfirmed: true, key: `now ${began}`, start: () => ['token', token] }
    if ('timeOfDayMs' in origin) return holeAt(['time', origin.timeOfDayMs, token])
    if (!('ageMs' in origin)) return holeAt(['token', token])
    const { clock } = this.#commons.host
    const atMs = this.#openedAtMs - origin.ageMs
    return { key: `age ${atMs} ${token}`, start: () => ['age', clock.now() - atMs, token] }
  }
}

const holeAt = (start: Start): TailerHole => ({ key: start.join(' '), start: () => start })

const holeAfter = (position: Position, isConfirmed: boolean): TailerHole => ({
  index: position.index,
  position,
  isConfirmed,
  ...holeAt(['after', position.tag, position.index]),
})
