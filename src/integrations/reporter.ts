import { type Group, TuttiError } from 'tutti'
import { messageOf } from '../base/errors.js'

/** Reports a failure that no caller would see. */
export type ReportFailure = (what: string, cause: unknown) => void

/**
 * Failures go to the group's 'error' listeners. Without any, the process prints a warning, but not the same one twice
 * in a row.
 */
export function reporter(group: Group | Promise<Group>): ReportFailure {
  const joined = Promise.resolve(group).catch(() => undefined)
  let lastWarning: string | undefined
  return async (what, cause) => {
    const code = cause instanceof TuttiError ? cause.code : 'ERR_TUTTI_OPTION'
    const message = `${what}: ${messageOf(cause)}`
    const member = await joined
    if (member?.listenerCount('error')) member.emit('error', new TuttiError(code, message, { cause }))
    else if (message !== lastWarning) {
      lastWarning = message
      process.emitWarning(message, { type: 'TuttiWarning', code })
    }
  }
}

export const hasCode = (error: unknown, ...codes: TuttiError['code'][]): boolean =>
  error instanceof TuttiError && codes.includes(error.code)

/** Whether the error means that the group has excluded the sender, and may not have its message. */
export const isLost = (error: unknown): boolean => hasCode(error, 'ERR_TUTTI_EXCLUDED', 'ERR_TUTTI_FATE_UNKNOWN')
