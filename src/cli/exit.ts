import { TuttiError } from '../base/errors.js'
import { printable } from './terminal.js'

/** Exit codes: 0 done, 1 failed, 2 wrong usage. */
export const FAILED = 1
export const WRONG_USAGE = 2

const USAGE_CODES = ['ERR_TUTTI_OPTION', 'ERR_TUTTI_UNSUPPORTED']

/** Writes the error to standard error as one line, and returns the exit code. */
export function report(error: unknown): number {
  if (!(error instanceof Error)) throw error
  const code = (error as NodeJS.ErrnoException).code
  // The reader closed standard output, as `| head` does, so it needs no message.
  if (code === 'EPIPE') return FAILED
  process.stderr.write(
    `tutti: ${printable(error.message)}${code === undefined ? '' : ` (${printable(String(code))})`}\n`,
  )
  return error instanceof TuttiError && USAGE_CODES.includes(error.code) ? WRONG_USAGE : FAILED
}
