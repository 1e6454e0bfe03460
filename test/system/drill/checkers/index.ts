import { type Judgement, judge } from '../../../../campaigns/cluster/checker.js'
import type { DrillHistory } from '../history.js'
import { noExit } from './exits.js'
import { noLostEvent, oneSequence } from './feed.js'
import { LINEAGE_EXCEPTIONS, oneLineage } from './lineage.js'
import { oneHolder, risingTokens } from './lock.js'
import { noInventedWrite, noLostWrite } from './map.js'
import { conservedMoney, equalBooks, noConviction, oneOutcome } from './money.js'
import { majorityWorks, recovery, steadiness } from './progress.js'
import { safeTrace, settledTrace } from './trace.js'

export const CHECKERS = {
  'safe-trace': safeTrace,
  'one-lineage': oneLineage,
  'one-holder': oneHolder,
  'rising-tokens': risingTokens,
  'no-lost-write': noLostWrite,
  'no-invented-write': noInventedWrite,
  'one-sequence': oneSequence,
  'no-lost-event': noLostEvent,
  'equal-books': equalBooks,
  'no-conviction': noConviction,
  'one-outcome': oneOutcome,
  'conserved-money': conservedMoney,
  'no-exit': noExit,
  recovery,
  'majority-works': majorityWorks,
  steadiness,
  'settled-trace': settledTrace,
}

export const judgeDrill = (history: DrillHistory): Judgement =>
  judge<DrillHistory, string>(CHECKERS, history, [
    'lease of a paused process',
    'vote lost with the end of a log',
    ...LINEAGE_EXCEPTIONS,
  ])
