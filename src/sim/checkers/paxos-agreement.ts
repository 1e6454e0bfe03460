import { type Checker, type Report, safety } from './checker.js'
import { ballotText, type Decree, proposalAt } from './decree.js'
import { isQuorumOfView } from './quorum.js'

/**
 * Only one value is chosen as the successor of a view: each ballot has one value, a value is chosen when a quorum votes
 * for it in one ballot, and every decision has the chosen value. The survivors of a dead quorum may pass over a choice
 * whose proposer has abandoned its ballot for theirs, and so never learns of it. Survivors that a firewall has
 * misled begin another lineage, which is no successor in this one.
 */
export const paxosAgreement: Checker = safety('paxos-agreement', ({ decrees }, report) => {
  for (const decree of decrees.values()) {
    const tagged: Report = (who, what) => report(who, `${what} (view tag ${decree.tag})`)
    for (const { process, ballot, value } of decree.proposals) {
      const other = proposalAt(decree, ballot)
      if (other !== value) tagged(process, `proposed ${value} in ballot ${ballotText(ballot)}, which has ${other}`)
    }
    let known: Choice | undefined
    for (const choice of [...choices(decree), ...decree.decisions.map(decided)]) {
      if (decree.misledView !== undefined && founds(decree, choice.value)) continue
      known ??= choice
      if (choice.value !== known.value) tagged(choice.process, `${choice.text}; ${known.process} ${known.text}`)
    }
  }
})

interface Choice {
  readonly process: string
  readonly value: string
  readonly text: string
}

const founds = ({ proposals, decisions }: Decree, value: string): boolean =>
  [...proposals, ...decisions].some(each => each.value === value && (each.founds || each.survivors !== undefined))

const decided = ({ process, value }: { process: string; value: string }): Choice => ({
  process,
  value,
  text: `decided ${value}`,
})

/** The values that a quorum voted for, one for each such ballot, as far as the trace has the votes. */
function choices(decree: Decree): Choice[] {
  const { votes, proposals, voters, seats } = decree
  if (voters === undefined) return []
  return [...votes].flatMap(([ballot, ranks]) => {
    const proposal = proposals.find(each => each.ballot === ballot)
    if (proposal === undefined || !isQuorumOfView(voters, seats, rank => ranks.has(rank))) return []
    const { process, value } = proposal
    if (isPassedOver(decree, process, ballot)) return []
    return [{ process, value, text: `got a quorum for ${value} in ballot ${ballotText(ballot)}` }]
  })
}

function isPassedOver({ decisions, answers }: Decree, proposer: string, ballot: number): boolean {
  const hasAbandoned = answers.get(proposer)?.some(answer => answer.ballot > ballot)
  return decisions.some(({ process, survivors }) => survivors !== undefined && (process === proposer || hasAbandoned))
}
