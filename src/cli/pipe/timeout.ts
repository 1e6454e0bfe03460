import { onAbort } from '../../base/async.js'
import { asMs, withTimeAdvice } from '../../base/input/quantities.js'
import type { CommandOutcome, Fields, PipeOperation } from './extension.js'
import { badCommand } from './fields.js'

/** Gives an operation a signal that also aborts after the command's `timeoutMs`. */
export const withTimeout =
  (run: PipeOperation): PipeOperation =>
  (fields, signal) =>
    fields.timeoutMs === undefined ? run(fields, signal) : runLimited(run, fields, signal)

async function runLimited(run: PipeOperation, fields: Fields, signal: AbortSignal): Promise<CommandOutcome> {
  const timeoutMs = asMs(fields.timeoutMs)
  if (typeof timeoutMs !== 'number' || timeoutMs <= 0 || timeoutMs >= 2 ** 31)
    throw badCommand(withTimeAdvice('`timeoutMs` must be a number of milliseconds above 0 and below 2^31', timeoutMs))
  const limit = new AbortController()
  const abort = (): void => limit.abort()
  const timer = setTimeout(abort, timeoutMs)
  // `AbortSignal.any` would leave a reference in the pipe's signal for each command.
  const detach = onAbort(signal, abort)
  try {
    return await run(fields, limit.signal)
  } finally {
    clearTimeout(timer)
    detach()
  }
}
