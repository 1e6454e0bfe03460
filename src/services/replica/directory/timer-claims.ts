import { ALL_IDS, commonIds, highestId, type IdRanges } from '../../machines/id-ranges.js'
import type { TimerClaims } from '../locator.js'
import type { ReplicaStatus } from '../messages.js'
import type { Directory } from './directory.js'

/** The logged timers of a member of release 0.11 are always its oldest. */
export const loggedIdsOf = ({ loggedTimerIds, loggedTimerId }: ReplicaStatus): IdRanges =>
  loggedTimerIds ?? (loggedTimerId ? [[1, loggedTimerId]] : [])

/**
 * Holders rank by their newest logged timer, then before witnesses, and then by seniority. So the first one usually has
 * all running timers, and the others have nothing to do.
 */
export function timerClaims(directory: Directory, name: string, self: string, awaitsSurvivors: boolean): TimerClaims {
  const ranked = directory
    .holdersOf(name)
    .map(holder => ({
      incarnation: holder.incarnation,
      isWitness: directory.isWitness(holder),
      loggedIds: loggedIdsOf(directory.statusOf(name, holder.incarnation)!),
    }))
    .sort((a, b) => highestId(a.loggedIds) - highestId(b.loggedIds) || Number(a.isWitness) - Number(b.isWitness))
  const rank = ranked.findIndex(({ incarnation }) => incarnation === self)
  const statuses = [...(directory.entries.get(name)?.statuses ?? [])]
  // A suspended copy counts too. It keeps its timers, but may become current after one that is read from a log.
  const others = statuses.filter(([by, { role, version }]) => by !== self && (role === 'holding' || version !== null))
  return {
    isFirst: rank === 0,
    leftBySeniors: rank < 0 ? [] : intersection(ranked.slice(0, rank).map(({ loggedIds }) => loggedIds)),
    unclaimed: intersection(others.map(([, status]) => loggedIdsOf(status))),
    awaitsSurvivors: awaitsSurvivors || statuses.some(([, status]) => status.awaitsSurvivors),
  }
}

const intersection = (sets: readonly IdRanges[]): IdRanges => sets.reduce(commonIds, ALL_IDS)
