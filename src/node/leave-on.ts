import { constants } from 'node:os'
import { TuttiError } from '../errors.js'

/** The part of a group that leaves. */
interface Leaver {
  leave(): Promise<void>
  once(event: 'left', listener: () => void): unknown
}

/** Signals after which a process can still leave its groups. */
const SIGNALS: readonly string[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK', 'SIGUSR2', 'SIGQUIT']

/** @throws TuttiError if `signals` is not a list of such signals */
export function checkSignals(signals: unknown): readonly NodeJS.Signals[] {
  if (signals === undefined) return []
  if (Array.isArray(signals) && signals.every(signal => SIGNALS.includes(signal))) return signals
  throw new TuttiError('ERR_TUTTI_OPTION', `leaveOn must be an array of ${SIGNALS.join(', ')}`)
}

/**
 * Leaves the group when the process receives one of the signals. Then the signal ends the process, unless the application or another group
 * handles it too.
 */
export function leaveOn(signals: readonly NodeJS.Signals[], group: Leaver): void {
  const leave = (signal: NodeJS.Signals) => {
    const end = () => {
      if (process.listenerCount(signal) > 0) return
      // The system ignores a signal without a handler if it is for the first process of a container.
      if (process.pid === 1) process.exit(128 + constants.signals[signal])
      process.kill(process.pid, signal)
    }
    group.leave().then(end, end)
  }
  for (const signal of signals) process.on(signal, leave)
  group.once('left', () => {
    for (const signal of signals) process.off(signal, leave)
  })
}
