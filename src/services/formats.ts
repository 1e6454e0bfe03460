import { unpackInPlace } from './msgpack/index.js'

export type Check = (value: unknown) => boolean

export const text: Check = value => typeof value === 'string'
export const number: Check = value => typeof value === 'number'
export const count: Check = value => Number.isSafeInteger(value) && (value as number) >= 0
export const flag: Check = value => typeof value === 'boolean'
export const bytes: Check = value => value instanceof Uint8Array
export const orNull =
  (check: Check): Check =>
  value =>
    value === null || check(value)
export const optional =
  (check: Check): Check =>
  value =>
    value === undefined || check(value)
export const listOf =
  (check: Check): Check =>
  value =>
    Array.isArray(value) && value.every(check)
export const tupleOf =
  (...checks: Check[]): Check =>
  value =>
    Array.isArray(value) && value.length === checks.length && checks.every((check, i) => check(value[i]))

export function objectOf(checks: Readonly<Record<string, Check>>): Check {
  const fields = Object.entries(checks).map(([key, check]) => ({ key, check }))
  return value =>
    typeof value === 'object' &&
    value !== null &&
    fields.every(({ key, check }) => check((value as Record<string, unknown>)[key]))
}

/**
 * The format of the messages that tutti itself sends to other members: a list with a kind, and the fields that this
 * kind has.
 */
export class MessageFormat<M extends readonly [kind: string, ...fields: unknown[]]> {
  readonly #fields: Readonly<Record<M[0], Check>>

  constructor(fields: Readonly<Record<M[0], readonly Check[]>>) {
    const checks = Object.entries<readonly Check[]>(fields).map(([kind, each]) => [kind, tupleOf(text, ...each)])
    this.#fields = Object.fromEntries(checks)
  }

  /** Returns null if the message has another format. */
  read(data: Uint8Array): M | null {
    try {
      const message = unpackInPlace<M>(data)
      return Object.hasOwn(this.#fields, message[0]) && this.#fields[message[0] as M[0]](message) ? message : null
    } catch {
      return null
    }
  }
}
