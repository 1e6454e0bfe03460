import { NOTHING } from '../base/async.js'
import { BLOCK_HEADER_BYTES, type Block, blockBytes, readBlock } from './block.js'
import { type Disk, naming } from './disk.js'
import { FILE_HEADER_BYTES } from './segment.js'

/**
 * How much of a file is read at once: several blocks, because each read takes three turns of the event loop. A longer
 * block is read whole.
 */
const CHUNK_BYTES = 4_194_304
/** The first read is short, and nothing is read ahead of it, because many callers want only the first record. */
const FIRST_CHUNK_BYTES = 65_536

/**
 * Reads the blocks of a file in sequence, and ends before the first one that is damaged or incomplete.
 * @param end  returns the length up to which the file is written
 */
export async function* blocksIn(
  disk: Pick<Disk, 'path' | 'read'>,
  name: string,
  salt: number,
  end: () => number,
  chunkBytes = CHUNK_BYTES,
): AsyncGenerator<Block> {
  const read = (at: number, length: number): Promise<Uint8Array> =>
    naming(disk, name, () => disk.read(name, at, Math.min(length, end() - at)))
  let wanted = Math.min(chunkBytes, FIRST_CHUNK_BYTES)
  let ahead: Promise<Uint8Array> | undefined
  for (let at = FILE_HEADER_BYTES; at < end();) {
    const bytes = await (ahead ?? read(at, wanted))
    const whole = wholeBlockBytes(bytes)
    // The disk reads the next chunk while this one is checked. If the caller never gets there, its error is no matter.
    const readsAhead = whole > 0 && at > FILE_HEADER_BYTES && at + whole + chunkBytes <= end()
    ahead = readsAhead ? read(at + whole, chunkBytes) : undefined
    const settled = ahead?.catch(NOTHING)
    try {
      for (let used = 0; used < whole;) {
        const block = readBlock(bytes, used, salt)
        if (block === undefined) return
        used += block.bytes
        yield block
      }
    } finally {
      if (settled !== undefined) await settled
    }
    at += whole
    if (whole > 0) {
      wanted = chunkBytes
      continue
    }
    if (bytes.length < BLOCK_HEADER_BYTES) return
    const needed = blockBytes(bytes, 0)
    if (needed <= wanted || at + needed > end()) return
    wanted = needed
  }
}

/** Where the last block ends that lies within `bytes`, if their headers are right. */
function wholeBlockBytes(bytes: Uint8Array): number {
  let at = 0
  while (at + BLOCK_HEADER_BYTES <= bytes.length && at + blockBytes(bytes, at) <= bytes.length)
    at += blockBytes(bytes, at)
  return at
}
