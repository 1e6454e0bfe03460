import { type Judgement, judge, type WorkloadCheckers } from '../../../cluster/checker.js'
import type { StateHistory } from '../history.js'
import { healing, noErrors, noSilentWait } from './calls.js'
import { EXCEPTIONS, type StateException } from './checker.js'
import { atMostOnce, equalCopies, noStaleOpen, readYourWrites } from './copies.js'
import { oneHolder, quorumMin, risingTokens } from './leases.js'
import { noLostWrite } from './no-lost-write.js'
import { oneWinner } from './one-winner.js'

export const STATE_CHECKERS: WorkloadCheckers<StateHistory, StateException> = {
  'no-lost-write': noLostWrite,
  'no-stale-open': noStaleOpen,
  'at-most-once': atMostOnce,
  'read-your-writes': readYourWrites,
  'equal-copies': equalCopies,
  'one-winner': oneWinner,
  'one-holder': oneHolder,
  'rising-tokens': risingTokens,
  'quorum-min': quorumMin,
  'no-silent-wait': noSilentWait,
  healing,
  'no-errors': noErrors,
}

export const checkHistory = (history: StateHistory): Judgement => judge(STATE_CHECKERS, history, EXCEPTIONS)
