import { at, type Finding } from '../../../../campaigns/cluster/checker.js'
import type { DrillHistory } from '../history.js'

/** No fault of the drill is a reason for a process to end by itself. Its restart could hide that it was stuck. */
export const noExit = (history: DrillHistory): Finding[] =>
  history
    .all('stop')
    .filter(({ isPlanned }) => !isPlanned)
    .map(stop => ({ process: stop.process, what: `ended by itself ${at(stop)}, with ${stop.how}` }))
