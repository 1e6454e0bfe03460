import type { TraceSeats } from '../trace.js'

/**
 * A majority of the voters, or exactly half of them including the most senior. This repeats the rule of paxos on
 * purpose: a checker must not use the code that it checks.
 * @param voters  in order of seniority
 */
export function isQuorum<T>(voters: readonly T[], present: (voter: T) => boolean): boolean {
  const count = voters.filter(present).length
  if (count * 2 === voters.length) return count > 0 && present(voters[0])
  return count * 2 > voters.length
}

/**
 * Whether these ranks are a quorum of a view. With seats, that is a majority of each set of them, and at least one
 * voter.
 */
export function isQuorumOfView(
  voters: readonly number[],
  seats: readonly TraceSeats[] | undefined,
  present: (rank: number) => boolean,
): boolean {
  if (seats === undefined) return isQuorum(voters, present)
  return voters.some(present) && seats.every(({ count, ranks }) => 2 * ranks.filter(present).length > count)
}
