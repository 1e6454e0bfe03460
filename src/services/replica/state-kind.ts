// An arrow function returns the value of its expression by accident: a length from `push`, a Map from `set`, or
// whatever it has assigned. Such a value would replace the whole state. Its kind usually gives it away.
//
// Every copy and every replay must refuse the same changes. So the kinds are only those that a snapshot keeps, and the
// rule holds only for the changes of a group whose members all had it.

import { types } from 'node:util'
import type { Machine } from '../machines/contract.js'
import { CustomMachine } from './custom-machine.js'

function kindOf(value: unknown): string {
  if (typeof value !== 'object') return `a ${typeof value}`
  if (Array.isArray(value)) return 'an array'
  if (types.isMap(value)) return 'a Map'
  return types.isSet(value) ? 'a Set' : 'an object'
}

/** @throws TypeError if the application's `apply` has returned `next` for an object of another kind */
export function checkKind(machine: Machine, state: unknown, next: unknown): void {
  if (next === null || typeof state !== 'object' || state === null) return
  if (!(machine instanceof CustomMachine) || kindOf(next) === kindOf(state)) return
  throw new TypeError(
    `it returned ${kindOf(next)}, which cannot replace a state that is ${kindOf(state)}. ` +
      'If `apply` changes the state in place, put braces around its body, so that it returns nothing',
  )
}
