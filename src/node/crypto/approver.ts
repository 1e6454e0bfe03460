import { approvalText, checkSize, listDigest } from '../../protocol/byzantine/epochs/succession.js'
import { coordinatesOf, type Key, parseKey } from '../../protocol/byzantine/keys.js'
import type { ApprovalRequest } from '../../wire/approval.js'
import { signWith } from './signatures.js'

/**
 * Returns a function that approves the members for an epoch, with the private keys of some current ones.
 * @param keys  by the names that errors use for them
 * @throws TuttiError if a key or the number of members is invalid
 */
export function openApprover(
  group: string,
  listed: Readonly<Record<string, Key>>,
  keys: ReadonlyMap<string, Key>,
): (subject: string) => ApprovalRequest {
  const members = Object.keys(listed)
    .sort()
    .map(name => ({ name, key: coordinatesOf(parseKey(`the key of ${name}`, listed[name], 'public')) }))
  checkSize(members.length)
  const signers = [...keys].map(([option, key]) => parseKey(option, key, 'private'))
  return subject => {
    if (subject === '') return { members, subject, signatures: [] }
    const [scope, lineage] = subject.split(' ')
    const text = approvalText(scope, lineage, listDigest(group, members))
    const signatures = signers.map(key => ({ key: coordinatesOf(key), signature: signWith(key, text) }))
    return { members, subject, signatures }
  }
}
