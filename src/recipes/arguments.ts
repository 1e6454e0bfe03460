import { TuttiError } from 'tutti'

/** Members compare keys and names by value, which only primitives allow. */
export function checkKey(key: unknown, what: string): void {
  const type = typeof key
  if (type === 'string' || type === 'number' || type === 'bigint' || type === 'boolean' || key === null) return
  throw new TuttiError('ERR_TUTTI_OPTION', `${what} must be a string or a number, but its type is ${type}`)
}

export function checkFunction(value: unknown, call: string): void {
  if (typeof value !== 'function') throw new TuttiError('ERR_TUTTI_OPTION', `${call} needs a function`)
}

export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    throw new TuttiError('ERR_TUTTI_OPTION', 'signal must be an AbortSignal')
}
