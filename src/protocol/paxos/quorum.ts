/** The acceptors of a decision, and the sets of them that are quorums. Any two quorums share an acceptor. */
export interface Electorate {
  readonly acceptors: readonly number[]
  isQuorum(present: (id: number) => boolean): boolean
}

/** @param voters  see `isQuorum` */
export const electorateOfVoters = (voters: readonly number[]): Electorate => ({
  acceptors: voters,
  isQuorum: present => isQuorum(voters, present),
})

/**
 * A quorum is a majority of the voters, or exactly half of them with the most senior one. Any two quorums share a
 * voter, which is the only property that Paxos needs ("The Part-Time Parliament", 2.1, B2). With 2 or 4 voters, this
 * quorum is smaller than a majority. Breaking the tie by rank is from Jajodia and Mutchler, "Dynamic Voting Algorithms
 * for Maintaining the Consistency of a Replicated Database", 1990 (dynamic-linear voting).
 *
 * @param voters  distinct ids in order of seniority; without voters there is no quorum
 */
export function isQuorum(voters: readonly number[], present: (id: number) => boolean): boolean {
  let halves = 0
  for (let i = 0; i < voters.length; i++) if (present(voters[i])) halves += 2
  // The most senior voter has half a vote more. This decides a tie, and changes nothing if the number of voters is odd.
  if (voters.length > 0 && present(voters[0])) halves++
  return halves > voters.length
}
