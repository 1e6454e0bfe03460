import type { Position } from '../../base/archive.js'
import type { Delivery } from '../../base/delivery.js'
import type { ClockPort } from '../../base/ports.js'
import { STALL_MS } from '../../base/reader.js'
import type { Entry, Source } from './messages.js'
import type { Slice } from './page-queue.js'
import type { Selector } from './selector.js'
import { Strand, type Total } from './strand.js'

const BYTES_MAX = 16 << 20
/** A full tail shrinks to this size, so that it seldom has to compare its readers. */
const SHRUNK_BYTES = 14 << 20

export interface TailHost {
  readonly clock: Pick<ClockPort, 'now'>
  readonly durable: Position | undefined
}

export interface TailReader {
  readonly pattern: string
  /** Its place has got messages, or has dropped some. */
  onTailChanged(): void
}

/** Where one reader stands in the tail. */
export class TailPlace {
  /** It has every selected message with a higher index, unless that was taken. */
  after: number
  /** The first value of `after`. */
  readonly began: number
  /** About when its reader last took a message. */
  tookAtMs = Number.NEGATIVE_INFINITY
  readonly reader: TailReader
  readonly sizeMax: number
  readonly #tail: Tail
  readonly #strand: Strand
  #number: number

  constructor(tail: Tail, strand: Strand, reader: TailReader, after: number, sizeMax: number) {
    this.#tail = tail
    this.#strand = strand
    this.reader = reader
    this.after = this.began = after
    this.sizeMax = sizeMax
    this.#number = strand.end
    strand.enter(this.#number)
  }

  get first(): Entry | undefined {
    return this.#strand.at(this.#number)
  }

  get size(): number {
    return this.#strand.end - this.#number
  }

  /** An estimate of the memory that its messages take. */
  get bytes(): number {
    return (this.#strand.bytes * this.size) / (this.#strand.size || 1)
  }

  shift(): Entry {
    const entry = this.first!
    this.#moveTo(this.#number + 1)
    this.tookAtMs = this.#tail.addedAtMs
    return entry
  }

  /** Drops that many of its oldest messages, at least one. */
  drop(count: number): void {
    this.after = this.#strand.at(this.#number + count - 1)!.index
    this.#moveTo(this.#number + count)
  }

  /** Drops the messages up to that index. */
  skip(index: number): void {
    const { first } = this
    if (first !== undefined && first.index <= index)
      this.drop(this.#strand.firstAfter(index, this.#number) - this.#number)
  }

  /** Its messages up to that position, for use after the tail's stint. */
  sliceTo(end: Position): Slice {
    return { end, ...this.#strand.slice(this.#number, this.#strand.firstAfter(end.index, this.#number)) }
  }

  close(): void {
    this.#strand.leave(this.#number)
    this.#tail.onClosed(this)
  }

  #moveTo(number: number): void {
    this.#strand.enter(number)
    this.#strand.leave(this.#number)
    this.#number = number
  }
}

/** A strand, and its readers. */
interface Track {
  readonly strand: Strand
  readonly places: Set<TailPlace>
  /** Whether the current delivery has added to the strand. */
  hasGrown: boolean
}

/** The newest selected messages of a stint, for all readers of a bus. It has one strand for each of their patterns. */
export class Tail {
  /** When it last got a message. A busy reader can afford to read this for each message, unlike the clock. */
  addedAtMs = 0
  readonly #host: TailHost
  readonly #selector: Selector
  /** A strand that outlives the stint refers to this, and not to the whole tail. */
  readonly #total: Total = { bytes: 0, strands: 0 }
  /** By pattern. */
  readonly #tracks = new Map<string, Track>()

  /** @param selector  has the patterns of the readers */
  constructor(host: TailHost, selector: Selector) {
    this.#host = host
    this.#selector = selector
  }

  /**
   * @param after  the index of the last delivered message
   * @param sizeMax  the number of messages beyond which the place drops the oldest ones
   */
  open(reader: TailReader, after: number, sizeMax: number): TailPlace {
    const create = (): Track => ({ strand: new Strand(this.#total), places: new Set(), hasGrown: false })
    const { strand, places } = this.#tracks.getOrInsertComputed(reader.pattern, create)
    const place = new TailPlace(this, strand, reader, after, sizeMax)
    places.add(place)
    this.#total.strands = this.#tracks.size
    return place
  }

  onClosed(place: TailPlace): void {
    const { pattern } = place.reader
    const { places } = this.#tracks.get(pattern)!
    if (places.delete(place) && places.size === 0) this.#tracks.delete(pattern)
    this.#total.strands = this.#tracks.size
  }

  /** @param after  the index up to which the messages of the delivery have come before */
  add(delivery: Delivery, tag: number, after: number): void {
    const selector = this.#selector
    const { channel, from, tokenBase } = delivery
    const kind = selector.kindOf(channel, from, () => delivery.check)
    if (kind === undefined) return
    const source: Source = { tag, tokenBase, from }
    const grown: Track[] = []
    let index = delivery.index! - 1
    const push = (block: Uint8Array, start: number, length: number): void => {
      const patterns = selector.patternsOf(block, start, length)
      for (let i = 0; i < patterns.length; i++) {
        const track = this.#tracks.get(patterns[i])!
        track.strand.push(block.subarray(start, start + length), index, source)
        if (!track.hasGrown) grown.push(track)
        track.hasGrown = true
      }
    }
    delivery.forEach((block, start, length) => {
      if (++index <= after) return
      if (kind === 'plain') push(block, start, length)
      else {
        const message = selector.selectRetained(block.subarray(start, start + length))
        if (message !== undefined) push(message, 0, message.length)
      }
    })
    if (grown.length === 0) return
    this.addedAtMs = this.#host.clock.now()
    for (const track of grown) {
      track.hasGrown = false
      for (const place of track.places) {
        // A reader that was idle first moves up to these messages. Its hole would otherwise begin long before them.
        place.reader.onTailChanged()
        if (place.size > place.sizeMax) drop(place, place.size - place.sizeMax)
      }
    }
    if (this.#total.bytes > BYTES_MAX) while (this.#total.bytes > SHRUNK_BYTES) this.#shrink()
  }

  /** Readers drop the older half of their messages: first the stalled ones, and among equals those with the most. */
  #shrink(): void {
    const durable = this.#host.durable?.index ?? 0
    const isStalled = ({ first, tookAtMs }: TailPlace): boolean =>
      first!.index <= durable && this.addedAtMs - tookAtMs > STALL_MS
    const places = [...this.#tracks.values()].flatMap(({ places }) => [...places].filter(({ size }) => size > 0))
    places.sort((a, b) => Number(isStalled(b)) - Number(isStalled(a)) || b.bytes - a.bytes)
    for (const place of places)
      if (this.#total.bytes > SHRUNK_BYTES && place.size > 0) drop(place, Math.ceil(place.size / 2))
  }
}

function drop(place: TailPlace, count: number): void {
  place.drop(count)
  place.reader.onTailChanged()
}
