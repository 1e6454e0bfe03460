import type { LogRemains } from '../base/ports.js'
import { validBlocks } from './block.js'
import type { Disk } from './disk.js'
import { numbered } from './scan.js'
import { decodeFileHeader, FILE_HEADER_BYTES } from './segment.js'

/** Enough for the first chunk of a checkpoint. */
const CHECKPOINT_HEAD_BYTES = 2 << 20

/** See `LogPort.remains`. */
export async function* remainsOf(disk: Pick<Disk, 'list' | 'read'>): AsyncGenerator<LogRemains> {
  const entries = await disk.list()
  const [segments, checkpoints] = [numbered(entries, 'segment'), numbered(entries, 'checkpoint')]
  // The damage has been reported, and may be a sector that cannot be read.
  const read = (name: string, bytes: number): Promise<Uint8Array> =>
    disk.read(name, 0, bytes).catch(() => new Uint8Array())
  let salt: number | undefined
  for (const { name } of [...segments, ...checkpoints])
    salt ??= decodeFileHeader(await read(name, FILE_HEADER_BYTES))?.salt
  if (salt === undefined) return
  for (const { name } of checkpoints) {
    const [block] = validBlocks(await read(name, CHECKPOINT_HEAD_BYTES), FILE_HEADER_BYTES, salt)
    if (block?.first === 1 && block.records.length > 0) yield { firstChunk: block.records[0].body }
  }
  for (const { name, bytes } of segments)
    for (const { records } of validBlocks(await read(name, bytes), FILE_HEADER_BYTES, salt)) yield { records }
}
