// Long work on a state is a generator that yields between its slices, so that the caller can let the event loop run.
import { Writer } from './writer.js'

export type Slices<Result = void> = Generator<void, Result, void>

/** A slice ends after this many values or bytes, which take a millisecond or two. */
export const SLICE_VALUES = 8_192
export const SLICE_BYTES = 131_072

const EMPTY = new Uint8Array()

export function atOnce<Result>(slices: Generator<unknown, Result, void>): Result {
  for (;;) {
    const step = slices.next()
    if (step.done) return step.value
  }
}

/**
 * Encodes a Map or a Set as its parts are read. The size comes first, so the items are encoded twice, and the first
 * parts of a large collection are empty. That costs time, but keeping the bytes would cost as much memory as the items.
 * @param writeItems  appends the array of the items, and yields whenever the writer has `SLICE_BYTES`
 * @param writeHead  appends what precedes the collection
 */
export function* collectionParts(
  type: number,
  writeItems: (writer: Writer) => Slices,
  writeHead?: (writer: Writer) => void,
): Generator<Uint8Array> {
  const writer = new Writer()
  let size = 0
  for (const _ of writeItems(writer)) {
    size += writer.length
    writer.reset()
    yield EMPTY
  }
  size += writer.length
  writer.reset()
  writeHead?.(writer)
  writer.extensionHeader(type, size)
  for (const _ of writeItems(writer)) {
    yield writer.bytes()
    writer.reset()
  }
  yield writer.bytes()
}
