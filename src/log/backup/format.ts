import { optionError, TuttiError } from '../../base/errors.js'
import type { LogEntry, LogRecord } from '../../base/ports.js'
import { BLOCK_HEADER_BYTES, blockBytes, encodeBlock, readBlock } from '../block.js'

/*
 * A backup is one file: the line "tutti backup 1", and blocks as in a log. An empty block ends it. Its records are a
 * header, the parts of a checkpoint, and views and messages. Version 2 adds times and the history
 * (docs/internals/log-format.md, "Backups").
 */
const SIGNATURE = 'tutti backup '
const FIRST_LINES = { 1: `${SIGNATURE}1\n`, 2: `${SIGNATURE}2\n` }
const SALT = 0x74757462
/** A block ends with the record that brings it to this size. */
const BLOCK_BYTES = 262_144

/** The types of records that only a backup has: a `BackupHeader`, and a chunk of the checkpoint. */
export const HEADER = 128
export const CHECKPOINT_PART = 129
/** The first record of the backup of a Byzantine group. */
export const BYZANTINE_HEADER = 130
/** An `Excerpt` of the history. It ends where the records before it begin. */
export const EXCERPT = 133

/** The bytes of a backup with these records. */
export async function* encodeBackup(entries: AsyncIterable<LogEntry>, version: 1 | 2 = 1): AsyncGenerator<Uint8Array> {
  yield Buffer.from(FIRST_LINES[version])
  let next = 1
  let batch: LogEntry[] = []
  let bytes = 0
  const takeBlock = (): Uint8Array => {
    const { pieces } = encodeBlock(batch, next, 0, SALT)
    next += batch.length
    batch = []
    bytes = 0
    return Buffer.concat(pieces)
  }
  for await (const entry of entries) {
    batch.push(entry)
    for (const { length } of entry.body) bytes += length
    if (bytes >= BLOCK_BYTES) yield takeBlock()
  }
  if (batch.length > 0) yield takeBlock()
  yield takeBlock()
}

/**
 * The records of a backup. They are a whole backup only if the iteration ends without an error.
 * @param name  the file's name, for messages
 * @throws TuttiError  ERR_TUTTI_LOG_CORRUPT, ERR_TUTTI_OPTION if the file is not a backup, ERR_TUTTI_UNSUPPORTED for
 *   one of a later release
 */
export async function* decodeBackup(chunks: AsyncIterable<Uint8Array>, name: string): AsyncGenerator<LogRecord> {
  const input = new Input(chunks)
  try {
    checkFirstLine(Buffer.from(await input.take(FIRST_LINES[1].length)).toString('latin1'), name)
    for (let next = 1; ;) {
      const { offset } = input
      const head = await input.peek(BLOCK_HEADER_BYTES)
      if (head.length < BLOCK_HEADER_BYTES)
        throw damaged(name, `is incomplete: it ends after ${offset + head.length} bytes`)
      const bytes = await input.take(blockBytes(head, 0))
      if (bytes.length < blockBytes(head, 0))
        throw damaged(name, `is incomplete or damaged: it ends inside the block at offset ${offset}`)
      const block = readBlock(bytes, 0, SALT)
      if (block?.first !== next) throw damaged(name, `is damaged at offset ${offset}`)
      if (block.records.length === 0) break
      yield* block.records
      next += block.records.length
    }
    if ((await input.take(1)).length > 0) throw damaged(name, 'is damaged: other data follows its end')
  } finally {
    await input.close()
  }
}

function checkFirstLine(line: string, name: string): void {
  const known = Object.values(FIRST_LINES)
  if (known.includes(line)) return
  if (known.some(whole => whole.startsWith(line)))
    throw damaged(name, `is incomplete: it ends after ${line.length} bytes`)
  if (line.startsWith(SIGNATURE))
    throw new TuttiError('ERR_TUTTI_UNSUPPORTED', `A later release has written the backup ${name}: update tutti.`)
  throw optionError(`${name} is not a file that \`tutti backup\` has written.`)
}

export const damaged = (name: string, problem: string): TuttiError =>
  new TuttiError('ERR_TUTTI_LOG_CORRUPT', `The backup ${name} ${problem}. Use another one.`)

/** Reads a stream in pieces of given lengths. It copies only the pieces that span several chunks. */
class Input {
  offset = 0
  readonly #chunks: AsyncIterator<Uint8Array>
  readonly #unread: Uint8Array[] = []
  #unreadBytes = 0

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]()
  }

  /** Returns fewer bytes only at the end of the stream. */
  async peek(length: number): Promise<Uint8Array> {
    while (this.#unreadBytes < length) {
      const { done, value } = await this.#chunks.next()
      if (done) break
      this.#unread.push(value)
      this.#unreadBytes += value.length
    }
    const [first] = this.#unread
    if (first !== undefined && first.length >= length) return first.subarray(0, length)
    return Buffer.concat(this.#unread, Math.min(length, this.#unreadBytes))
  }

  /** Like `peek`, and moves past the bytes. */
  async take(length: number): Promise<Uint8Array> {
    const bytes = await this.peek(length)
    this.offset += bytes.length
    this.#unreadBytes -= bytes.length
    // `peek` has read no further than it had to, so the rest is in the last chunk.
    const last = this.#unread.splice(0).at(-1)!
    if (this.#unreadBytes > 0) this.#unread.push(last.subarray(-this.#unreadBytes))
    return bytes
  }

  async close(): Promise<void> {
    await this.#chunks.return?.()
  }
}
