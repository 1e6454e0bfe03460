import { type Checker, safety } from './checker.js'
import { type AcceptorAnswer, ballotText, proposerOf } from './decree.js'

/**
 * An acceptor never answers a lower ballot than before for the same view, and its promises report its latest vote.
 */
export const promisesNeverFall: Checker = safety('promises-never-fall', ({ decrees }, report) => {
  for (const { tag, answers } of decrees.values()) {
    for (const [process, list] of answers) {
      for (const what of faults(list)) report(process, `${what} (view tag ${tag})`)
    }
  }
})

/** @param answers  the answers of one process about one view, in order */
function faults(answers: readonly AcceptorAnswer[]): Set<string> {
  // Answers are repeated on the wire, and each fault is reported once.
  const found = new Set<string>()
  let answered = 0
  let voted = 0
  for (const answer of answers) {
    const { event, ballot, rank } = answer
    const text = `${event === 'promised' ? 'promised' : 'voted in'} ballot ${ballotText(ballot)}`
    if (ballot < answered) found.add(`${text} after it had answered ${ballotText(answered)}`)
    answered = Math.max(answered, ballot)
    if (event === 'accepted') voted = Math.max(voted, ballot)
    // A proposer's promise to itself reports no vote.
    else if (rank !== proposerOf(ballot)) {
      const reported = answer.accepted?.ballot ?? 0
      if (reported < voted) found.add(`${text} without reporting its vote in ${ballotText(voted)}`)
      if (reported > ballot) found.add(`${text} with a vote in ${ballotText(reported)}, which is later`)
    }
  }
  return found
}
