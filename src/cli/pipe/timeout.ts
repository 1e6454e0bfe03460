import { onAbort } from '../../base/async.js'
import { asMs } from '../../base/input/quantities.js'
import type { PipeOperation } from './extension.js'
import { badCommand } from './fields.js'

/** Gives an operation a signal that also aborts after the command's `timeoutMs`. */
export function withTimeout(run: PipeOperation): PipeOperation {
  return async (fields, signal) => {
    const timeoutMs = asMs(fields.timeoutMs)
    if (timeoutMs === undefined) return run(fields, signal)
    if (typeof timeoutMs !== 'number' || timeoutMs <= 0 || timeoutMs >= 2 ** 31)
      throw badCommand('`timeoutMs` must be a number of milliseconds above 0 and below 2^31')
    const limit = new AbortController()
    const abort = (): void => limit.abort()
    const timer = setTimeout(abort, timeoutMs)
    // `AbortSignal.any` would leave a reference in the pipe's signal for each command.
    const detach = onAbort(signal, abort)
    return run(fields, limit.signal).finally(() => {
      clearTimeout(timer)
      detach()
    })
  }
}
