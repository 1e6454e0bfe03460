import { PORTS_PER_HOST } from '../../wire/limits.js'

/** The ports from which the members on one host take theirs. A firewall has to open them. */
export const portRange = (first: number): number[] =>
  Array.from({ length: Math.min(PORTS_PER_HOST, 65_536 - first) }, (_, i) => first + i)

/** Whether a bind has failed for this port alone. Windows answers EACCES for the ports that it has reserved. */
export function isTaken(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException
  return code === 'EADDRINUSE' || (code === 'EACCES' && process.platform === 'win32')
}
