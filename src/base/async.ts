import { optionError, TuttiError } from './errors.js'

/** Calls `abort` when the signal is aborted. @returns a function that removes the listener */
export function onAbort(signal: AbortSignal | undefined, abort: () => void): () => void {
  if (signal === undefined) return NOTHING
  if (signal.aborted) return NOTHING
  const callbacks = callbacksBySignal.get(signal) ?? new Set()
  if (callbacks.size === 0) {
    callbacksBySignal.set(signal, callbacks)
    signal.addEventListener('abort', callAll, { once: true })
  }
  callbacks.add(abort)
  return () => {
    if (callbacks.delete(abort) && callbacks.size === 0) signal.removeEventListener('abort', callAll)
  }
}

/** Adding a listener to a signal takes linear time, and any number of calls can share a signal. So they share one. */
const callbacksBySignal = new WeakMap<AbortSignal, Set<() => void>>()

function callAll(this: AbortSignal): void {
  const callbacks = callbacksBySignal.get(this)!
  for (const callback of callbacks) {
    try {
      callback()
    } catch (error) {
      // As for listeners of their own: the error is uncaught, and the others still run.
      queueMicrotask(() => {
        throw error
      })
    }
  }
  callbacks.clear()
}

export const NOTHING = (): void => {}

/** @param state  how far the call had got, as a clause whose subject is the call */
export function aborted(signal: AbortSignal, state?: string): TuttiError {
  const message = `${state === undefined ? '' : `${state}, and was `}cancelled by its AbortSignal`
  return new TuttiError('ERR_TUTTI_ABORTED', message, { cause: signal.reason })
}

export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    throw optionError('signal must be an AbortSignal')
}

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw aborted(signal)
}

/** Waits for a result until the signal aborts. The work behind it continues, so several callers can share it. */
export function abortable<T>(result: T | PromiseLike<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return Promise.resolve(result)
  return new Promise((resolve, reject) => {
    const abort = () => reject(aborted(signal))
    if (signal.aborted) abort()
    const forget = signal.aborted ? NOTHING : onAbort(signal, abort)
    Promise.resolve(result).finally(forget).then(resolve, reject)
  })
}
