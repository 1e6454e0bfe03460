import { TuttiError } from 'tutti'
import { report } from './exit.js'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const interruptedBy = (signal: string): TuttiError => new TuttiError('ERR_TUTTI_ABORTED', `interrupted by ${signal}`)

/** Aborts at Ctrl-C, SIGTERM or the end of the terminal. A second signal of the same kind ends the process at once. */
export function interruption(): AbortSignal {
  const stop = new AbortController()
  for (const signal of SIGNALS) process.once(signal, () => stop.abort(interruptedBy(signal)))
  return stop.signal
}

/** Awaits the work. Until then, a signal ends the process through `process.exit`, which removes unfinished files. */
export async function exitOnInterruption<T>(work: Promise<T>): Promise<T> {
  const exit = (signal: string): never => process.exit(report(interruptedBy(signal)))
  for (const signal of SIGNALS) process.on(signal, exit)
  try {
    return await work
  } finally {
    for (const signal of SIGNALS) process.off(signal, exit)
  }
}
