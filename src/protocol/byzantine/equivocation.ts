// What makes two signed statements a proof of a fault. `verifyProof` needs this without the rest of the protocol.

export const PURPOSE = 'tutti-byzantine-1'
/**
 * A bootstrap voter that restarts without a log may vote again at these heights of an epoch, so two votes there prove
 * nothing.
 */
export const FOUNDING_HEIGHTS = 2

/** Whether no honest member signs both: two batches in one round, or two blocks under one number. */
export function contradict(first: string, second: string): boolean {
  const [a, b] = [first, second].map(subjectOf)
  return a !== null && b !== null && a.subject === b.subject && a.value !== b.value
}

function subjectOf(statement: string): { subject: string; value: string } | null {
  const [purpose, roster, lineage, kind, major, minor, value, ...rest] = statement.split(' ')
  const isVote = (kind === 'prepare' || kind === 'commit') && Number(major) > FOUNDING_HEIGHTS
  if (purpose !== PURPOSE || value === undefined || rest.length > 0 || !(isVote || kind === 'claim')) return null
  return { subject: [roster, lineage, isVote, major, minor].join(' '), value }
}
