import type { TuttiError } from 'tutti'
import { optionError } from '../base/errors.js'
import { isKey } from '../services/machines/map.js'

export function checkKey(key: unknown, what: string): void {
  if (isKey(key)) return
  throw optionError(`${what} must be a string or a number, but its type is ${typeof key}`)
}

export function checkFunction(value: unknown, call: string): void {
  if (typeof value !== 'function') throw optionError(`${call} needs a function`)
}

export function wrongOption(name: string, expected: string, value: unknown): TuttiError {
  const given = typeof value === 'number' || value === null ? `not ${value}` : `but its type is ${typeof value}`
  return optionError(`${name} must be ${expected}, ${given}`)
}

export function checkFlag(name: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean') throw wrongOption(name, 'true or false', value)
}
