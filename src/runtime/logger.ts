import { bound } from '../base/async-scope.js'
import { emitWarning } from '../base/process-warning.js'

/** What tutti needs of a logger. `console` and the loggers of pino, bunyan and winston have it. */
export interface Logger {
  info(fields: object, message?: string): void
  info(message: string): void
  warn(fields: object, message?: string): void
  warn(message: string): void
}

/** Returns a logger that takes the arguments in pino's order, and passes them on as `logger` expects them. */
export function adaptLogger(logger: Logger): Logger {
  const arrange = isWinston(logger) ? messageFirst : (parts: unknown[]): unknown[] => parts
  const method =
    (level: keyof Logger) =>
    (...parts: unknown[]): void =>
      Reflect.apply(logger[level], logger, arrange(parts).map(withoutControls))
  return { info: bound(method('info')), warn: bound(method('warn')) }
}

/** True for a logger of winston, its children, and the module itself. */
const isWinston = (logger: object): boolean => 'transports' in logger && 'log' in logger

function messageFirst([first, message]: unknown[]): unknown[] {
  if (message !== undefined) return [message, first]
  // winston would add its own fields to an error, and its default format would omit the error's message.
  return first instanceof Error ? [first.message, { code: Reflect.get(first, 'code'), stack: first.stack }] : [first]
}

/** Messages contain the names of other members, and `console` would pass their escape sequences on to the terminal. */
const withoutControls = (part: unknown): unknown => (typeof part === 'string' ? part.replace(/\p{Cc}/gu, '') : part)

/** Passes a warning for the operator to the logger. Without a logger, the process prints it. */
export function warn(
  { group, logger }: { group: string; logger?: Logger | undefined },
  code: string,
  text: string,
): void {
  if (logger !== undefined) logger.warn({ code }, text)
  else emitWarning(code, `group ${group}: ${text}`)
}
