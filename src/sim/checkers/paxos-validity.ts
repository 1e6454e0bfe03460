import { type Checker, type Report, safety } from './checker.js'
import { ballotText, type Decree, proposalAt, proposerOf, type Stated } from './decree.js'
import { isQuorumOfView } from './quorum.js'

/**
 * Members vote for, report and decide only proposed values. A proposal has the value of the latest vote that the
 * promises of a quorum report, or any value if they report none ("Paxos Made Simple", P2c). The survivors of a dead
 * quorum need neither, if their proposer has answered only ballots that were abandoned for its own.
 */
export const paxosValidity: Checker = safety('paxos-validity', ({ decrees }, report) => {
  for (const decree of decrees.values()) {
    const tagged: Report = (who, what) => report(who, `${what} (view tag ${decree.tag})`)
    judgeVotes(decree, tagged)
    judgeReports(decree, tagged)
    judgeDecisions(decree, tagged)
    for (const proposal of decree.proposals) judgeProposal(decree, proposal, tagged)
  }
})

function judgeVotes(decree: Decree, report: Report): void {
  for (const [process, answers] of decree.answers) {
    const ballots = answers.filter(({ event, ballot, rank }) => event === 'accepted' && rank !== proposerOf(ballot))
    for (const ballot of new Set(ballots.map(answer => answer.ballot))) {
      if (proposalAt(decree, ballot) !== undefined) continue
      report(process, `voted in ballot ${ballotText(ballot)}, in which nothing was proposed`)
    }
  }
}

function judgeReports(decree: Decree, report: Report): void {
  for (const [ballot, promises] of decree.promises) {
    for (const [rank, { process, vote }] of promises) {
      if (vote === undefined) continue
      const proposed = proposalAt(decree, vote.ballot)
      // A proposer's own vote need not appear on the wire.
      if (proposed === vote.value || (proposed === undefined && rank === proposerOf(vote.ballot))) continue
      const found = proposed === undefined ? 'nothing was proposed' : `${proposed} was proposed`
      report(
        process,
        `promised ballot ${ballotText(ballot)} with a vote for ${vote.value} in ${ballotText(vote.ballot)}, in which ${found}`,
      )
    }
  }
}

function judgeDecisions({ decisions, proposals, voters }: Decree, report: Report): void {
  for (const { process, value, survivors = voters?.length ?? 0 } of decisions) {
    // With one or two voters one vote can be a quorum, and its owner decides without a proposal.
    if (survivors > 2 && !proposals.some(proposal => proposal.value === value))
      report(process, `decided ${value}, which no member proposed`)
  }
}

function judgeProposal(decree: Decree, { process, ballot, value, founds }: Stated, report: Report): void {
  const { voters, seats } = decree
  if (voters === undefined) return
  const earlier = (decree.answers.get(process) ?? []).filter(answer => answer.ballot < ballot)
  const isSurvivor = (rank: number) => rank === proposerOf(ballot) || decree.promises.get(ballot)?.has(rank)
  if (founds && earlier.every(answer => isSurvivor(proposerOf(answer.ballot)))) return
  const reports = reportedTo(decree, ballot)
  const isQuorumUpTo = (latest: number): boolean =>
    isQuorumOfView(voters, seats, rank => (reports.get(rank) ?? Infinity) <= latest)
  if (!isQuorumUpTo(ballot)) {
    return report(process, `proposed ${value} in ballot ${ballotText(ballot)} without the promises of a quorum`)
  }
  // The trace does not show which promises reached the proposer. Any quorum of them that allows the value is enough.
  const votes = new Set(reports.values())
  const isAllowed = [...votes].some(vote => isQuorumUpTo(vote) && (vote === 0 || valueAt(decree, vote) === value))
  if (isAllowed) return
  const latest = Math.max(...votes)
  report(
    process,
    `proposed ${value} in ballot ${ballotText(ballot)}, although the promises report ${valueAt(decree, latest)} in ${ballotText(latest)}`,
  )
}

/** By rank, the ballot of the latest vote that the promise for this ballot reports; 0 if it reports none. */
function reportedTo({ promises, votes }: Decree, ballot: number): Map<number, number> {
  const reports = new Map<number, number>()
  for (const [rank, { vote }] of promises.get(ballot) ?? []) reports.set(rank, vote?.ballot ?? 0)
  // A proposer's promise to itself is not on the wire, but its votes are.
  const own = proposerOf(ballot)
  const earlier = [...votes].filter(([each, ranks]) => each < ballot && ranks.has(own)).map(([each]) => each)
  reports.set(own, Math.max(0, ...earlier))
  return reports
}

function valueAt(decree: Decree, ballot: number): string | undefined {
  const reported = [...decree.promises.values()].flatMap(promises => [...promises.values()])
  return proposalAt(decree, ballot) ?? reported.find(({ vote }) => vote?.ballot === ballot)?.vote?.value
}
