import { inspect } from 'node:util'
import { TuttiError } from '../../errors.js'
import { checkFlag, checkKeys, checkSendOptions } from '../../runtime/options.js'
import type { CallOptions } from './types.js'

const KNOWN = new Set(['answer', 'electorateMin', 'safe', 'signal'])
const MODES = ['first', 'all', 'majority']

/** Returns a copy, which the application cannot change. */
export function checkCallOptions(options: CallOptions): CallOptions {
  checkKeys('options', options, KNOWN)
  const { answer = 'majority', electorateMin, safe = true, signal } = options
  checkFlag('safe', safe)
  checkSendOptions({ signal })
  if (!MODES.includes(answer)) throw wrong(`answer is 'first', 'all' or 'majority', not ${inspect(answer)}`)
  if (electorateMin !== undefined) {
    if (answer !== 'majority') throw wrong("electorateMin needs answer: 'majority'")
    if (!Number.isInteger(electorateMin) || electorateMin < 1)
      throw wrong(`electorateMin must be a whole number above 0, not ${inspect(electorateMin)}`)
  }
  return { answer, electorateMin, safe, signal }
}

const wrong = (problem: string): TuttiError => new TuttiError('ERR_TUTTI_OPTION', problem)
