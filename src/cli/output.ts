// Standard output can fail at any write: its reader may close it, as `| head` does, or its disk may be full. A command
// then ends with code 1, unless it has said what to do instead.
import { once } from 'node:events'
import { fstatSync, writeFileSync } from 'node:fs'
import { NOTHING } from '../base/async.js'
import { report } from './exit.js'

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

/** Resolves when the reader has room for more. */
export async function writeLine(line: string): Promise<void> {
  if (!process.stdout.write(`${line}\n`)) await once(process.stdout, 'drain')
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
