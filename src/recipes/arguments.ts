import { TuttiError } from 'tutti'
import { isKey } from '../services/machines/map.js'

export function checkKey(key: unknown, what: string): void {
  if (isKey(key)) return
  throw new TuttiError('ERR_TUTTI_OPTION', `${what} must be a string or a number, but its type is ${typeof key}`)
}

export function checkFunction(value: unknown, call: string): void {
  if (typeof value !== 'function') throw new TuttiError('ERR_TUTTI_OPTION', `${call} needs a function`)
}
