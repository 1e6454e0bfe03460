import type { Order } from '../../base/types.js'
import {
  type Life,
  type SentMessage,
  type Stay,
  selfOf,
  senderOf,
  type TracedDelivery,
  type TracedProcess,
} from './life.js'

/**
 * Finds the send that each delivered message comes from. Equal data does not identify a message, because applications
 * repeat themselves. Its place does:
 *
 * - The messages that a member packs in one view, in one order class, are a stream. Every receiver delivers a prefix of
 *   it.
 * - The streams of a process, in the order of its views, are its sends in their order.
 * - Sends are lost only at the end of a stream, and only if its sender did not continue to the next view.
 */
export function place(processes: readonly TracedProcess[], lives: readonly Life[]): Placements {
  const successors = successorsOf(lives)
  const streams = streamsOf(lives, successors)
  const placements = new Map<SentMessage, Stream>()
  for (const process of processes) {
    const own = streams.filter(({ life }) => life.process === process).sort(byView)
    for (const order of new Set(own.map(stream => stream.order))) {
      const inOrder = own.filter(stream => stream.order === order)
      new Sends(process, order, placements).place(runsOf(inOrder, successors))
    }
  }
  return placements
}

/** By send, the life and the view that it was packed in. */
export type Placements = Map<SentMessage, Pick<Stream, 'life' | 'stay'>>

/**
 * The messages of one order class that one life of a member packed in one view, as far as any member delivered them.
 */
interface Stream {
  readonly life: Life
  readonly order: Order
  readonly lineage: string
  readonly id: number
  /** The sender's own time in this view; undefined if its trace ends before. */
  readonly stay: Stay | undefined
  /** The sender continued to the next view: nothing of the stream is lost. */
  readonly isWhole: boolean
  /** The deliveries of each receiver. */
  readonly received: Map<Life, TracedDelivery[]>
}

function streamsOf(lives: readonly Life[], successors: Successors): Stream[] {
  const senders = new Map(lives.map(life => [selfOf(life), life]))
  const streams = new Map<string, Stream>()
  for (const receiver of lives) {
    for (const delivery of receiver.deliveries) {
      const { order, stay, view } = delivery
      const life = senders.get(senderOf(delivery))
      if (life === undefined) continue
      const { lineage, id } = stay ?? { lineage: '', id: view }
      const key = `${selfOf(life)} ${order} ${lineage} ${id}`
      let stream = streams.get(key)
      if (stream === undefined) {
        const there = life.stays.find(each => each.lineage === lineage && each.id === id)
        const isWhole = successors.get(`${lineage} ${id}`)?.has(life.incarnation) ?? false
        stream = { life, order, lineage, id, stay: there, isWhole, received: new Map() }
        streams.set(key, stream)
      }
      const list = stream.received.get(receiver)
      if (list === undefined) stream.received.set(receiver, [delivery])
      else list.push(delivery)
    }
  }
  return [...streams.values()]
}

/** Views that the sender's trace does not reach are the last ones of its life. */
const byView = (a: Stream, b: Stream): number =>
  a.life.ordinal - b.life.ordinal || placeOf(a.stay) - placeOf(b.stay) || a.id - b.id

const placeOf = (stay: Stay | undefined): number => stay?.ordinal ?? Number.MAX_SAFE_INTEGER

/** By view, the incarnations in the next one, if any member is known to have continued. */
type Successors = ReadonlyMap<string, ReadonlySet<string>>

function successorsOf(lives: readonly Life[]): Successors {
  const successors = new Map<string, ReadonlySet<string>>()
  for (const { stays } of lives) {
    for (const { isSuccessor, before, incarnations } of stays) {
      if (isSuccessor) successors.set(before!.view, incarnations)
    }
  }
  return successors
}

/** Streams between which nothing can be lost, because their sender continued from each view to the next. */
type Run = readonly Stream[]

function runsOf(streams: readonly Stream[], successors: Successors): Run[] {
  const runs: Stream[][] = []
  let last: Stream | undefined
  for (const stream of streams) {
    if (last !== undefined && hasContinued(last, stream, successors)) runs[runs.length - 1].push(stream)
    else runs.push([stream])
    last = stream
  }
  return runs
}

function hasContinued(from: Stream, to: Stream, successors: Successors): boolean {
  if (from.life !== to.life || from.lineage !== to.lineage) return false
  for (let id = from.id; id < to.id; id++) {
    if (!successors.get(`${from.lineage} ${id}`)?.has(from.life.incarnation)) return false
  }
  return true
}

/** The sends of one process in one order class, while its streams are placed among them. */
class Sends {
  readonly #process: TracedProcess
  readonly #sends: readonly SentMessage[]
  readonly #placements: Placements
  /** Place of the last one that was not refused. */
  readonly #lastAccepted: number
  /** Place after the last send that belongs to a stream. */
  #next = 0

  constructor(process: TracedProcess, order: Order, placements: Placements) {
    this.#process = process
    this.#sends = process.sends.filter(send => send.order === order && !send.isUnsent)
    this.#lastAccepted = this.#sends.findLastIndex(({ refused }) => !refused)
    this.#placements = placements
  }

  place(runs: readonly Run[]): void {
    for (const run of runs) {
      const longest = run.map(longestOf)
      const start = this.#startOf(run, longest.flat(), run === runs[runs.length - 1])
      if (start !== undefined) this.#next = start
      for (const [i, stream] of run.entries()) {
        const first = this.#next
        const isPlaced = start !== undefined
        const places = isPlaced ? longest[i].map((_, n) => first + n) : this.#search(longest[i], first, stream.life)
        for (const list of stream.received.values()) this.#assign(list, longest[i], places, first, stream.life)
        for (const place of places) {
          if (place < this.#next) continue
          this.#placements.set(this.#sends[place], stream)
          this.#next = place + 1
        }
      }
    }
  }

  /**
   * Finds where the messages of a run stand consecutively among the sends. It prefers the first place that leaves no
   * other send unexplained. Returns undefined if there is no place, which means that a guarantee was broken.
   */
  #startOf(run: Run, items: readonly TracedDelivery[], isLast: boolean): number | undefined {
    const sends = this.#sends
    const { life, stay } = run[0]
    const fits = (start: number): boolean =>
      items.every(({ key, view }, i) => {
        const { key: sent, line, sentView } = sends[start + i]
        return sent === key && line < life.endLine && (sentView === undefined || sentView === view)
      })
    const isFirst = life.ordinal === 0 && life.stays.slice(0, stay?.ordinal).every(({ end }) => end !== 'broken')
    const latest = isFirst ? Math.min(0, sends.length - items.length) : sends.length - items.length
    let first: number | undefined
    for (let start = this.#next; start <= latest; start++) {
      if (!fits(start)) continue
      if (this.#isExplained(start, start + items.length, run[run.length - 1], isLast)) return start
      first ??= start
    }
    return first
  }

  /** Whether the sends that would remain before and after a run can have been lost, or can belong to another view. */
  #isExplained(start: number, end: number, { life, id, isWhole }: Stream, isLast: boolean): boolean {
    const sends = this.#sends
    if (start > this.#next && sends[start - 1].line > this.#process.brokenAt) return false
    // A member that is alive, or left gracefully, has delivered its last messages once the trace has settled.
    if (isLast && (life.fate === 'live' || life.fate === 'left')) return end > this.#lastAccepted
    if (!isWhole) return true
    for (let i = end; i < sends.length; i++)
      if (!sends[i].refused && sends[i].sentView !== undefined) return sends[i].sentView !== id
    return true
  }

  /** Finds the send of each message by its data: the next one, or else an earlier one; -1 if there is none. */
  #search(items: readonly TracedDelivery[], from: number, life: Life): number[] {
    let next = from
    return items.map(({ key }) => {
      const isIts = (send: SentMessage): boolean => send.key === key && send.line < life.endLine
      const place = this.#sends.findIndex((send, i) => i >= next && isIts(send))
      if (place === -1) return this.#sends.findLastIndex(isIts)
      next = place + 1
      return place
    })
  }

  /**
   * Assigns sends to one receiver's deliveries, which should be a prefix of the longest list. From the first difference
   * on, they are matched by their data alone.
   */
  #assign(
    list: readonly TracedDelivery[],
    longest: readonly TracedDelivery[],
    places: readonly number[],
    first: number,
    life: Life,
  ): void {
    let same = 0
    while (same < list.length && list[same].key === longest[same].key) same++
    const others =
      same === list.length ? [] : this.#search(list.slice(same), same === 0 ? first : places[same - 1] + 1, life)
    for (const [i, item] of list.entries()) item.send = this.#sends[i < same ? places[i] : others[i - same]]
  }
}

const longestOf = ({ received }: Stream): TracedDelivery[] =>
  [...received.values()].reduce((longest, list) => (list.length > longest.length ? list : longest))
