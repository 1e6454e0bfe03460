import type { Verification } from '../services/replica/administration.js'
import { table, wrapped } from './columns.js'
import { printable } from './terminal.js'
import { toJson } from './values.js'

const REPAIR =
  'Fix that, and restart the member with the wrong copy. If it has a log, give it an empty directory, and then call group.checkpoint() at every member.'

interface VerifiedCopy {
  readonly member: string
  readonly digest: string | null
  /** Why there is no digest. */
  readonly problem?: string
}

interface VerifiedState {
  readonly name: string
  readonly isEqual: boolean
  readonly copies: readonly VerifiedCopy[]
}

/** The output of `tutti state --verify`. */
export function verificationReport(
  { index, digests }: Verification,
  isJson: boolean,
): { isEqual: boolean; lines: string[] } {
  const states = statesIn(digests)
  const isEqual = states.every(state => state.isEqual)
  if (isJson) return { isEqual, lines: [toJson({ index, isEqual, states })] }
  if (states.length === 0) return { isEqual, lines: ['no member has a map or a state machine open'] }
  const rows = states.flatMap(({ name, copies }) =>
    copies.map(({ member, digest, problem }) => [name, member, digest ?? `none: ${problem}`]),
  )
  const unequal = states.filter(state => !state.isEqual).map(({ name }) => name)
  const verdict = isEqual
    ? `All copies are equal at index ${index}.`
    : `The copies of ${unequal.join(', ')} do not agree at index ${index}. \`apply\` and \`snapshot\` must be deterministic, and the same at every member. ${REPAIR}`
  return { isEqual, lines: [...table([['STATE', 'MEMBER', 'DIGEST'], ...rows]), '', ...wrapped(printable(verdict))] }
}

function statesIn(digests: Verification['digests']): VerifiedState[] {
  const byName = new Map<string, VerifiedCopy[]>()
  for (const member of [...digests.keys()].sort())
    for (const [name, digest, problem] of digests.get(member)!)
      byName.set(name, [...(byName.get(name) ?? []), { member, digest, ...(problem !== null && { problem }) }])
  return [...byName.keys()].sort().map(name => {
    const copies = byName.get(name)!
    return { name, isEqual: copies.every(({ digest }) => digest !== null && digest === copies[0].digest), copies }
  })
}
