// What a handler has thrown. That can be any value, including one whose getters throw.
import { inspect } from 'node:util'
import { describeThrown } from '../../../base/errors.js'
import { REASON_CHARACTERS_MAX } from '../../../services/requests/messages.js'

const STACK_CHARACTERS_MAX = 4_000
/** Libraries wrap the reason of an abort in errors of their own. A chain of causes can also be a cycle. */
const CAUSES_MAX = 8

export interface HandlerFailure {
  readonly name: string | undefined
  readonly code: string | number | undefined
  readonly message: string
  readonly stack: string | undefined
}

export function failureOf(thrown: unknown): HandlerFailure {
  const [name, code, message, stack] = ['name', 'code', 'message', 'stack'].map(key => fieldOf(thrown, key))
  const whole = [message, thrown].find(text => typeof text === 'string') ?? describeThrown(thrown, inspect)
  const short = cut(whole)!
  return {
    name: cut(name),
    code: typeof code === 'number' ? code : cut(code),
    message: short,
    // A stack begins with the message, which must not crowd out the frames.
    stack: typeof stack === 'string' ? stack.replace(whole, () => short).slice(0, STACK_CHARACTERS_MAX) : undefined,
  }
}

/** Whether the value was thrown because a signal was aborted with that reason. */
export function isAbort(thrown: unknown, reason: unknown): boolean {
  if (reason === undefined) return false
  let error = thrown
  for (let i = 0; i < CAUSES_MAX && error !== undefined; i++, error = fieldOf(error, 'cause'))
    if (error === reason || fieldOf(error, 'name') === 'AbortError') return true
  return false
}

function fieldOf(value: unknown, key: string): unknown {
  try {
    return Object(value)[key]
  } catch {
    return undefined
  }
}

const cut = (text: unknown): string | undefined =>
  typeof text === 'string' ? text.slice(0, REASON_CHARACTERS_MAX) : undefined
