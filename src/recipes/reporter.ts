import { type Group, TuttiError } from 'tutti'
import { messageOf } from '../base/errors.js'
import { emitWarning } from '../base/process-warning.js'

/** Reports a failure that no caller would see. */
export type ReportFailure = (what: string, cause: unknown) => void

/**
 * Failures go to the group's 'error' listeners. Without any, they become warnings, but not the same one twice in a row.
 */
export function reporter(group: Group | Promise<Group>): ReportFailure {
  const joined = Promise.resolve(group).catch(() => undefined)
  let lastWarning: string | undefined
  return async (what, cause) => {
    const message = `${what}: ${messageOf(cause)}`
    const member = await joined
    if (member?.listenerCount('error')) member.emit('error', new TuttiError(codeOf(cause), message, { cause }))
    else if (message !== lastWarning) {
      lastWarning = message
      warn(member, codeOf(cause), message)
    }
  }
}

/** Gives a warning to the group's logger. The process prints it if there is no logger, or if joining has failed. */
export function warn(group: Group | Promise<Group> | undefined, code: string, text: string): void {
  if (group instanceof Promise)
    group.then(
      joined => warn(joined, code, text),
      () => emitWarning(code, text),
    )
  // The failure may be that the application has passed something other than a group.
  else if (group?.internals === undefined) emitWarning(code, text)
  else group.internals.warn(code, text)
}

/** Like `warn`, with the code and the message of an error. */
export const warnOfFailure = (group: Group | Promise<Group> | undefined, what: string, cause: unknown): void =>
  warn(group, codeOf(cause), `${what}: ${messageOf(cause)}`)

const codeOf = (cause: unknown): TuttiError['code'] => (cause instanceof TuttiError ? cause.code : 'ERR_TUTTI_OPTION')

export const hasCode = (error: unknown, ...codes: TuttiError['code'][]): boolean =>
  error instanceof TuttiError && codes.includes(error.code)
