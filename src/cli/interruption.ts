import { TuttiError } from 'tutti'
import { onAbort } from '../base/async.js'
import { report } from './exit.js'

/** Aborts at Ctrl-C, SIGTERM or the end of the terminal. A second signal of the same kind ends the process at once. */
export function interruption(): AbortSignal {
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => stop.abort(new TuttiError('ERR_TUTTI_ABORTED', `interrupted by ${signal}`)))
  return stop.signal
}

/** Ends the process through `process.exit`, so that it removes its unfinished files. */
export function exitOnInterruption(): void {
  const signal = interruption()
  onAbort(signal, () => process.exit(report(signal.reason)))
}
