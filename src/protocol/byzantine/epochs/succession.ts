// Rules such as B22 are defined in docs/internals/byzantine.md.

// A succession names the members of the next epoch. With the approvals of 2k + 1 members of the current one, it can be
// the content of a batch, which ends the epoch.
import { optionError, TuttiError } from '../../../base/errors.js'
import { NAME_BYTES_MAX } from '../../../wire/limits.js'
import { PURPOSE } from '../equivocation.js'
import type { ListedMember, Succession } from '../messages.js'
import { digestOf, FIRST_EPOCH, isSameEpoch, isSameMember, MEMBERS_MAX, type Roster } from '../roster.js'
import { StatementSigner } from '../statements.js'

/** Unlike the digest of a roster, it leaves out the settings, which an operator's command does not know. */
export const listDigest = (group: string, members: readonly ListedMember[]): string =>
  digestOf(JSON.stringify([group, members.map(({ name, key }) => [name, Buffer.from(key).toString('hex')])]))

/** B23: an approval names its epoch and history, so it counts in no other. */
export const approvalText = (scope: string, lineage: string, list: string): string =>
  `${PURPOSE} ${scope} ${lineage} approve ${list}`

export function checkSize(size: number): void {
  if (size < 4 || size > MEMBERS_MAX || size % 3 !== 1)
    throw optionError(`a Byzantine group needs 3k + 1 members for k faults (4, 7, 10 … ${MEMBERS_MAX}), not ${size}`)
}

/**
 * The roster with these members, in the first epoch.
 * @throws TuttiError if they cannot succeed `roster`
 */
export function successorOf(roster: Roster, members: readonly ListedMember[]): Roster {
  const isSorted = members.every(({ name }, i) => name > (members[i - 1]?.name ?? ''))
  const areNames = isSorted && members.every(({ name }) => Buffer.byteLength(name) <= NAME_BYTES_MAX)
  checkSize(members.length)
  if (!areNames) throw optionError(`the names of members must have 1 to ${NAME_BYTES_MAX} bytes`)
  const next = roster.with(members, FIRST_EPOCH)
  const owners = new Map<string, string>()
  for (const [name, fingerprint] of next.signatures.fingerprints) {
    if (owners.has(fingerprint))
      throw optionError(`${owners.get(fingerprint)} and ${name} have the same key in members`)
    owners.set(fingerprint, name)
  }
  if (next.digest === roster.digest) throw optionError('the group has these members already')
  const stayers = members.filter(member => roster.members.some(each => isSameMember(each, member))).length
  // B25: a newcomer takes the state from k + 1 members of its own list.
  const stayersMin = next.faultsMax + 1 + Math.min(next.faultsMax, roster.faultsMax)
  if (stayers >= stayersMin) return next
  throw optionError(
    `a change from ${roster.size} to ${next.size} members must keep the names and keys of ${stayersMin}, which hand over the state, but keeps ${stayers}: make it in several steps`,
  )
}

/** B22: the roster that 2k + 1 members of `roster` have approved, in the first epoch; undefined if they have not. */
export function approvedBy(roster: Roster, succession: Succession): Roster | undefined {
  const { epoch, lineage, members, approvals } = succession
  if (succession.roster !== roster.digest || lineage === '') return undefined
  // B40: approvals do not cover this field, so a faulty primary could add it.
  if (succession.restoration !== undefined) return undefined
  const signers = roster.at(epoch)
  const signing = new StatementSigner(signers, -1, signers.signatures, lineage)
  const text = approvalText(signers.scope, lineage, listDigest(roster.settings.group, members))
  const isSigned = approvals.every(({ signer, signature }) => signing.verify(signer, text, signature))
  if (!signing.isQuorum(approvals) || !isSigned) return undefined
  try {
    return successorOf(roster, members)
  } catch (error) {
    if (error instanceof TuttiError) return undefined
    throw error
  }
}

/**
 * Whether the succession is about that epoch of that history. The approvals do not show this: the scope of the first
 * epoch leaves out its `id` and `base`.
 */
export const concerns = ({ roster, epoch, lineage }: Succession, current: Roster, currentLineage: string): boolean =>
  roster === current.digest && lineage === currentLineage && isSameEpoch(epoch, current.epoch)
