// Standard output can fail at any write: its reader may close it, as `| head` does, or its disk may be full. A command
// then ends with code 1, unless it has said what to do instead.
import { once } from 'node:events'
import { fstatSync, writeFileSync } from 'node:fs'
import { abortable, NOTHING } from '../base/async.js'
import { report } from './exit.js'
import { LineBatch } from './line-batch.js'

type Handler = (error: NodeJS.ErrnoException) => void

export const endProcess: Handler = error => process.exit(report(error))

let handler = endProcess

/** Call it before the first write. */
export function guardOutput(): void {
  // Node.js ignores a short write to a file, so a full disk could cut the last line without an error.
  if (fstatSync(process.stdout.fd).isFile()) process.stdout._write = writeWhole
  process.stdout.on('error', error => handler(unwritable(error)))
  // There is nowhere to report that.
  process.stderr.on('error', NOTHING)
}

/** For a command that has to clean up first, or that continues without its output. */
export function onOutputError(handle: Handler): void {
  handler = handle
}

const batch = new LineBatch(text => process.stdout.write(text))

/** Resolves when the reader has room for more. Call `flushLines` after the last line. */
export function writeLine(line: string, signal?: AbortSignal): Promise<unknown> | undefined {
  batch.add(`${line}\n`)
  return awaitRoom(signal)
}

/** Writes the lines of this turn at once, so that they precede an error message or an exit. Rejects if that fails. */
export async function flushLines(signal?: AbortSignal): Promise<void> {
  if (batch.isEmpty) return
  batch.flush()
  await awaitRoom(signal)
}

function awaitRoom(signal: AbortSignal | undefined): Promise<unknown> | undefined {
  const { stdout } = process
  return stdout.writableNeedDrain || stdout.errored ? abortable(once(stdout, 'drain'), signal) : undefined
}

function writeWhole(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error) => void): void {
  try {
    writeFileSync(process.stdout.fd, chunk)
  } catch (error) {
    return done(error as Error)
  }
  done()
}

const unwritable = ({ code, message }: NodeJS.ErrnoException): NodeJS.ErrnoException =>
  Object.assign(new Error(`cannot write to standard output: ${message}`), { code })
