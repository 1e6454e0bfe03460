/**
 * Takes the result of a send. The resolvers of a promise are an outcome. A layer that must see the result first passes
 * its own record of the call down instead, so a call has one promise however many layers it passes.
 *
 * An outcome gets one call of `resolve` or `reject`. That call comes from a microtask: never during the call that
 * sends, nor during a turn of the engine. So an outcome may send again, or call the application.
 */
export interface SendOutcome<Result = unknown> {
  /** @param index  if given, the message has at most this index in the total order */
  resolve(result: Result, index?: number): void
  reject(error: unknown): void
}

/** For a send that has failed before it was queued. */
export function rejectSoon(outcome: SendOutcome<never>, error: unknown): void {
  queueMicrotask(() => outcome.reject(error))
}
