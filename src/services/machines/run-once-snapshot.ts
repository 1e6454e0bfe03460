// The snapshot of the run-once keys is one packed Map from each key to a text. That is the winner's id, followed by the
// times of a key that has an age. Release 0.11 takes the whole text for the id, and hands it on unchanged. Both
// directions work in slices, so that a large table does not stall the event loop.

import { STATE } from '../msgpack/index.js'
import { PartReader } from '../msgpack/part-reader.js'
import type { ValueReader } from '../msgpack/reader.js'
import { collectionParts, SLICE_BYTES, type Slices } from '../msgpack/slices.js'
import { Extension } from '../msgpack/types.js'
import type { Writer } from '../msgpack/writer.js'
import type { SnapshotDecoder, WriterClock } from './contract.js'
import type { RunTable, Winner, WinningClaim } from './run-once-table.js'
import type { StateSize } from './state-size.js'

const WITH_TIMES = /^(.*) @(\d+) (-?\d+) (\d+)$/

const textOf = ({ id, keepMs, timeOfDayMs, claimedAtMs }: Winner, nowMs: number): string =>
  keepMs === 0 ? id : `${id} @${keepMs} ${timeOfDayMs} ${Math.floor(nowMs - claimedAtMs)}`

/** `ageMs` is the age at the time of the snapshot. */
export function parseWinner(text: string): WinningClaim & { readonly ageMs: number } {
  const match = WITH_TIMES.exec(text)
  if (match === null) return { id: text, keepMs: 0, timeOfDayMs: 0, ageMs: 0 }
  return { id: match[1], keepMs: Number(match[2]), timeOfDayMs: Number(match[3]), ageMs: Number(match[4]) }
}

/** The table as it is at this call. The parts are encoded when they are read. */
export function snapshotRuns(table: RunTable): Iterable<Uint8Array> {
  const winners = table.capture()
  const nowMs = table.clock.now()
  function* writePairs(writer: Writer): Slices {
    writer.arrayHeader(winners.length)
    for (const winner of winners) {
      if (writer.length >= SLICE_BYTES) yield
      writer.arrayHeader(2)
      // Old logs can have keys that are no primitives.
      writer.write(winner.key, STATE)
      writer.primitive(textOf(winner, nowMs))
    }
  }
  return { [Symbol.iterator]: () => collectionParts(Extension.map, writePairs) }
}

/** The time of a transfer is not counted, so a key ends late rather than early. */
export class RunDecoder implements SnapshotDecoder<RunTable> {
  readonly memory: StateSize
  readonly #table: RunTable
  readonly #timeOfDayAt: WriterClock | undefined
  readonly #parts = new PartReader(reader => this.#readItem(reader))
  /** The number of entries that are still to come. Undefined before the header. */
  #left: number | undefined

  /**
   * @param table  an empty table, which the decoder fills
   * @param timeOfDayAt  only for a snapshot from the log
   */
  constructor(table: RunTable, timeOfDayAt?: WriterClock) {
    this.memory = table.memory
    this.#table = table
    this.#timeOfDayAt = timeOfDayAt
    table.isReplayed = timeOfDayAt !== undefined
  }

  write(part: Uint8Array): void {
    this.#parts.write(part)
  }

  end(): RunTable {
    if (!this.#parts.end() || this.#left !== 0) throw malformed()
    return this.#table
  }

  #readItem(reader: ValueReader): void {
    if (this.#left === undefined) {
      this.#left = reader.mapHeader().count
      return
    }
    if (this.#left === 0 || reader.arrayLength() !== 2) throw malformed()
    const [key, text] = [reader.read(1) as string, reader.read(1)]
    if (typeof text !== 'string') throw malformed()
    const saved = parseWinner(text)
    const loggedAgeMs = this.#timeOfDayAt ? this.#timeOfDayAt() - saved.timeOfDayMs : 0
    this.#table.restore(key, saved, Math.max(saved.ageMs, loggedAgeMs))
    this.#left--
  }
}

const malformed = (): TypeError => new TypeError('this is not a whole snapshot of the run-once keys')
