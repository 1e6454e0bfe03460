import { bound } from '../base/async-scope.js'

/** What tutti needs of a logger. `console` and the loggers of pino and bunyan have it. */
export interface Logger {
  info(fields: object, message?: string): void
  info(message: string): void
  warn(fields: object, message?: string): void
  warn(message: string): void
}

/** Messages contain the names of other members, and `console` would pass their escape sequences on to the terminal. */
export function withoutControls(logger: Logger): Logger {
  const method =
    (level: keyof Logger) =>
    (...parts: unknown[]): void =>
      Reflect.apply(
        logger[level],
        logger,
        parts.map(part => (typeof part === 'string' ? part.replace(/\p{Cc}/gu, '') : part)),
      )
  return { info: bound(method('info')), warn: bound(method('warn')) }
}

/** Passes a warning for the operator to the logger. Without a logger, the process prints it. */
export function warn(
  { group, logger }: { group: string; logger?: Logger | undefined },
  code: string,
  text: string,
): void {
  if (logger !== undefined) logger.warn({ code }, text)
  else process.emitWarning(`group ${group}: ${text}`.replace(/\p{Cc}/gu, ''), { type: 'TuttiWarning', code })
}
