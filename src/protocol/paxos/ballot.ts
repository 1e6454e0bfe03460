import { invariant } from '../../base/errors.js'

/**
 * Number of a ballot. A ballot is one attempt at a decision by one proposer. A larger number is later; 0 is before
 * every ballot.
 *
 * The number is round * 2^16 + rank. Numbers of different proposers therefore differ, and compare by round and then by
 * rank: the pair of an integer and a priest in "The Part-Time Parliament", 2.2. The proposer must never use a round
 * twice (condition B1 of that paper).
 */
export type Ballot = number

export const NO_BALLOT = 0

const RANKS = 2 ** 16

/** @param round  from 1 to 2^37 - 1, so that the ballot is an exact integer */
export function ballotOf(round: number, rank: number): Ballot {
  const ballot = round * RANKS + rank
  const isInRange = Number.isInteger(round) && round >= 1 && rank >= 0 && rank < RANKS
  invariant(isInRange && Number.isSafeInteger(ballot), `no ballot has round ${round} and rank ${rank}`)
  return ballot
}

export function roundOf(ballot: Ballot): number {
  return Math.floor(ballot / RANKS)
}

export function proposerOf(ballot: Ballot): number {
  return ballot % RANKS
}
