import { TuttiError } from 'tutti'

/** Aborts at Ctrl-C, SIGTERM or the end of the terminal. A second signal of the same kind ends the process at once. */
export function interruption(): AbortSignal {
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.once(signal, () => stop.abort(new TuttiError('ERR_TUTTI_ABORTED', `interrupted by ${signal}`)))
  return stop.signal
}
