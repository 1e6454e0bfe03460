import { TuttiError } from '../base/errors.js'
import { type EncodedBlock, encodeBlock } from './block.js'
import { blocksIn } from './block-reader.js'
import { type Disk, type DiskFile, damageRemedy, type InRoom, logError, naming, writeStream } from './disk.js'
import { FILE_HEADER_BYTES, fileName } from './segment.js'
import { createFile, type LogIdentity } from './segment-files.js'

/*
 * A checkpoint has the format of a segment. Each chunk is a block with one record, numbered from 1. An empty block that
 * states all of them as synced ends it.
 */
const CHUNK = 0
/** Blocks are written together up to this size, because each write waits for a turn of the event loop. */
const WRITE_BYTES = 1_048_576

/** Writes a checkpoint under a temporary name, so that it never exists in part under its own. */
export async function saveCheckpoint(
  disk: Disk,
  identity: LogIdentity,
  upTo: number,
  chunks: AsyncIterable<Uint8Array>,
  inRoom: InRoom = write => write(),
): Promise<void> {
  const name = fileName('checkpoint', upTo)
  const temporary = `${name}.tmp`
  let file: DiskFile | undefined
  try {
    file = await inRoom(() => createFile(disk, temporary, 'checkpoint', upTo, identity))
    await writeStream(file, joined(blocksOf(chunks, identity.salt)), FILE_HEADER_BYTES, inRoom)
    await file.close()
    file = undefined
    await inRoom(() => disk.rename(temporary, name))
    await disk.sync()
  } catch (error) {
    await file?.close()
    await disk.remove(temporary).catch(() => {}) // the next start removes it
    throw logError(disk, name, error)
  }
}

async function* blocksOf(chunks: AsyncIterable<Uint8Array>, salt: number): AsyncGenerator<EncodedBlock> {
  let next = 1
  for await (const chunk of chunks) yield encodeBlock([{ type: CHUNK, body: [chunk] }], next++, 0, salt)
  yield encodeBlock([], next, next - 1, salt)
}

/** The bytes of the blocks, in parts of WRITE_BYTES. Each part is valid until the next one. */
async function* joined(blocks: AsyncIterable<EncodedBlock>): AsyncGenerator<Uint8Array> {
  const part = Buffer.allocUnsafeSlow(WRITE_BYTES)
  let used = 0
  for await (const { pieces } of blocks) {
    for (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        const bytes = piece.subarray(at, at + WRITE_BYTES - used)
        part.set(bytes, used)
        at += bytes.length
        used = (used + bytes.length) % WRITE_BYTES
        if (used === 0) yield part
      }
    }
  }
  if (used > 0) yield part.subarray(0, used)
}

export async function* loadCheckpoint(disk: Disk, salt: number, upTo: number): AsyncGenerator<Uint8Array> {
  const name = fileName('checkpoint', upTo)
  const { bytes = 0 } = (await naming(disk, name, () => disk.list())).find(each => each.name === name) ?? {}
  let next = 1
  for await (const { first, synced, records } of blocksIn(disk, name, salt, () => bytes)) {
    if (first !== next) break
    if (records.length === 0 && synced === next - 1) return
    for (const { body } of records) yield body
    next += records.length
  }
  throw new TuttiError(
    'ERR_TUTTI_LOG_CORRUPT',
    `The checkpoint ${disk.path}/${name} is damaged or missing. ${damageRemedy(disk.path)}`,
  )
}
