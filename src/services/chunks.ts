/** Bytes or text, whole or in parts. An empty part adds nothing, but lets the event loop run. */
export type ChunkSource = Uint8Array | string | Iterable<Uint8Array | string> | AsyncIterable<Uint8Array | string>

export const CHUNK_BYTES_MAX = 49_152
/** The event loop runs at least once for this many bytes. */
const TURN_BYTES_MAX = 1 << 20

/** An application may yield its state row by row, and a turn of the event loop for each would be slow. */
export const SNAPSHOT_PARTS_PER_TURN = 256

export interface Pacing {
  /**
   * Resolves in a later turn of the event loop. Awaiting a send is not enough: with an open window it resolves at once.
   */
  nextTurn(): Promise<void>
  /** Number of parts that are pulled from the source in one turn. Default: 1. */
  readonly partsPerTurn?: number
}

export const isWhole = (source: ChunkSource): source is Uint8Array | string =>
  typeof source === 'string' || ArrayBuffer.isView(source)

export function bytesOfPart(part: Uint8Array | string): Uint8Array {
  if (!isWhole(part)) throw new TypeError('each part of a snapshot must be a string or a Uint8Array')
  return typeof part === 'string' ? Buffer.from(part) : part
}

export function* splitPart(part: Uint8Array, bytesMax: number): Generator<Uint8Array> {
  for (let at = 0; at < part.length; at += bytesMax) yield part.subarray(at, at + bytesMax)
}

/** Splits a source into chunks, none of them empty, and lets the event loop run in between. */
export async function* chunksOf(
  source: ChunkSource,
  pacing: Pacing,
  chunkBytesMax = CHUNK_BYTES_MAX,
): AsyncGenerator<Uint8Array> {
  let parts = 0
  let bytes = 0
  const pause = () => {
    parts = bytes = 0
    return pacing.nextTurn()
  }
  for await (const part of isWhole(source) ? [source] : source) {
    const data = bytesOfPart(part)
    for (const chunk of splitPart(data, chunkBytesMax)) {
      if (bytes >= TURN_BYTES_MAX) await pause()
      bytes += chunk.length
      yield chunk
    }
    if (!isWhole(source) && (data.length === 0 || ++parts >= (pacing.partsPerTurn ?? 1))) await pause()
  }
}

/** Splits the chunks of a checkpoint further, and keeps the empty ones that separate its states. */
export async function* splitChunks(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks)
    for (let at = 0; at === 0 || at < chunk.length; at += bytesMax) yield chunk.subarray(at, at + bytesMax)
}
