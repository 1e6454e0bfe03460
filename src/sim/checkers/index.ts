import type { TraceLine } from '../trace.js'
import { causal } from './causal.js'
import type { Checker, Violation } from './checker.js'
import { fifo } from './fifo.js'
import { historyOf } from './history.js'
import { indexWithoutGaps } from './index-without-gaps.js'
import { integrity } from './integrity.js'
import { localMonotonicity } from './local-monotonicity.js'
import { lossReports } from './loss-reports.js'
import { membershipPrecision } from './membership-precision.js'
import { noDuplication } from './no-duplication.js'
import { oneSuccessor } from './one-successor.js'
import { paxosAgreement } from './paxos-agreement.js'
import { paxosValidity } from './paxos-validity.js'
import { primaryComponent } from './primary-component.js'
import { promisesNeverFall } from './promises-never-fall.js'
import { quorumConfirms } from './quorum-confirms.js'
import { safe } from './safe.js'
import { selfDelivery } from './self-delivery.js'
import { selfInclusion } from './self-inclusion.js'
import { sendingViewDelivery } from './sending-view-delivery.js'
import { state } from './state.js'
import { termination } from './termination.js'
import { tokens } from './tokens.js'
import { totalOrder } from './total-order.js'
import { unblocking } from './unblocking.js'
import { viewAgreement } from './view-agreement.js'
import { viewChanges } from './view-changes.js'
import { viewSynchrony } from './view-synchrony.js'

export type { Checker, Violation } from './checker.js'

/** One checker for each guarantee that a trace can show to be broken. */
export const checkers: readonly Checker[] = [
  integrity,
  noDuplication,
  fifo,
  selfDelivery,
  termination,
  unblocking,
  lossReports,
  sendingViewDelivery,
  viewSynchrony,
  causal,
  totalOrder,
  indexWithoutGaps,
  safe,
  quorumConfirms,
  selfInclusion,
  localMonotonicity,
  viewAgreement,
  viewChanges,
  oneSuccessor,
  primaryComponent,
  membershipPrecision,
  state,
  tokens,
  paxosAgreement,
  paxosValidity,
  promisesNeverFall,
]

/**
 * Checks a trace against every guarantee.
 * @param settled whether the trace ends with a healed network and all repairs done. Liveness is checked only if it does
 */
export function checkTrace(trace: readonly TraceLine[], settled = true): Violation[] {
  const history = historyOf(trace)
  return checkers
    .filter(checker => settled || checker.kind === 'safety')
    .flatMap(checker => checker.check(trace, history))
}
