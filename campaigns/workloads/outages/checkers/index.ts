import { type Judgement, judge, type WorkloadCheckers } from '../../../cluster/checker.js'
import type { OutageHistory } from '../history.js'
import { EXCEPTIONS, type OutageException } from './checker.js'
import { explainedWait } from './explained-wait.js'
import { currentHolder, oneHolder, risingTokens } from './leases.js'
import { noErrors } from './no-errors.js'
import { noLostWrite } from './no-lost-write.js'
import { oneChain } from './one-chain.js'
import { everyoneReturns, recovery, restraint, seatsFilled } from './recovery.js'

export const OUTAGE_CHECKERS: WorkloadCheckers<OutageHistory, OutageException> = {
  recovery,
  'everyone-returns': everyoneReturns,
  'seats-filled': seatsFilled,
  restraint,
  'explained-wait': explainedWait,
  'one-chain': oneChain,
  'no-lost-write': noLostWrite,
  'one-holder': oneHolder,
  'rising-tokens': risingTokens,
  'current-holder': currentHolder,
  'no-errors': noErrors,
}

export const checkOutages = (history: OutageHistory): Judgement => judge(OUTAGE_CHECKERS, history, EXCEPTIONS)
