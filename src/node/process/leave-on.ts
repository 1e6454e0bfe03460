import { constants } from 'node:os'
import { isMainThread } from 'node:worker_threads'
import { optionError } from '../../base/errors.js'
import { ownListener } from '../../base/own-listeners.js'

/** The part of a group that leaves. */
interface Leaver {
  leave(): Promise<void>
  once(event: 'left', listener: () => void): unknown
}

/** Signals after which a process can still leave its groups. */
const SIGNALS: readonly string[] = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK', 'SIGUSR2', 'SIGQUIT']

const IN_WORKER =
  'a worker thread receives no signals. Handle them in the main thread, and tell the worker to call group.leave()'

/** @throws TuttiError if `signals` is not a list of such signals */
export function checkSignals(signals: unknown, onIgnored: (text: string) => void): readonly NodeJS.Signals[] {
  if (signals === undefined) return []
  if (!Array.isArray(signals) || !signals.every(signal => SIGNALS.includes(signal)))
    throw optionError(`leaveOn must be an array of ${SIGNALS.join(', ')}`)
  if (!isMainThread && signals.length > 0) onIgnored(`join ignores the option leaveOn: ${IN_WORKER}`)
  return signals
}

/** Marks the listeners of all groups, also those of another copy of tutti. */
const OWN = Symbol.for('tutti.leaveOn')

/**
 * Leaves the group when the process receives one of the signals. Once all groups have left, the signal ends the
 * process, unless the application handles it too.
 */
export function leaveOn(signals: readonly NodeJS.Signals[], group: Leaver): void {
  const leave = (signal: NodeJS.Signals): void => {
    const isHandled = process.listeners(signal).filter(each => !(OWN in each)).length > exitHooks(signal)
    const end = (): void => {
      if (!isHandled && process.listenerCount(signal) <= exitHooks(signal)) endProcess(signal)
    }
    // After the application's listeners, which may send a last message.
    queueMicrotask(() => group.leave().then(end, end))
  }
  const listener = Object.assign(leave, { [OWN]: true })
  // First, because a listener that was added with `once` is gone when it has run.
  for (const signal of signals) process.prependListener(signal, listener)
  const stopListening = (): void => {
    for (const signal of signals) process.off(signal, listener)
  }
  group.once('left', ownListener(stopListening))
}

/**
 * Number of listeners of the package signal-exit, versions 4 and 3. They end the process only if there is no other
 * listener.
 */
function exitHooks(signal: NodeJS.Signals): number {
  if (signal === 'SIGBREAK') return 0
  const current = Reflect.get(globalThis, Symbol.for('signal-exit emitter'))
  const legacy = Reflect.get(process, '__signal_exit_emitter__')
  return (current?.count ?? 0) + (legacy?.count ?? 0)
}

function endProcess(signal: NodeJS.Signals): void {
  // The system ignores an unhandled signal for the first process of a container. Windows cannot send most signals.
  if (process.pid === 1 || process.platform === 'win32') process.exit(128 + constants.signals[signal])
  // Exit hooks raise the signal themselves.
  if (!process.emit(signal, signal)) process.kill(process.pid, signal)
}
