import type { StateInfo } from 'tutti'
import { clause, listed } from '../base/prose.js'
import type { SeatInfo } from '../base/reports.js'
import type { Verification } from '../services/replica/directory/administration.js'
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

/** What the group has, and so what a complete comparison would cover. */
export interface VerifyScope {
  readonly states: readonly StateInfo[]
  readonly seats: readonly SeatInfo[]
  /** By how many the voters in the view fall short of `servers`. */
  readonly missingServers: number
}

/** The output of `tutti state --verify`. It has passed if the copies are equal, and no server's copy is missing. */
export function verificationReport(
  { index, digests }: Verification,
  scope: VerifyScope,
  isJson: boolean,
): { hasPassed: boolean; lines: string[] } {
  const states = statesIn(digests)
  const isEqual = states.every(state => state.isEqual)
  const absent = absentIn(scope, digests)
  const isComplete = absent.length === 0 && scope.missingServers === 0
  const skipped = scope.states.filter(({ name }) => !states.some(state => state.name === name))
  const hasPassed = isEqual && isComplete
  if (isJson) {
    const gaps = { isComplete, absent, skipped: skipped.map(({ name }) => name) }
    return { hasPassed, lines: [toJson({ index, isEqual, states, ...gaps })] }
  }
  const rows = states.flatMap(({ name, copies }) =>
    copies.map(({ member, digest, problem }) => [name, member, digest ?? `none: ${problem}`]),
  )
  const paragraphs = [verdictOf(states, index), ...gapsIn(states, skipped, absent, scope.missingServers)]
  const text = paragraphs.flatMap(paragraph => wrapped(printable(paragraph)))
  return {
    hasPassed,
    lines: rows.length === 0 ? text : [...table([['STATE', 'MEMBER', 'DIGEST'], ...rows]), '', ...text],
  }
}

/** The members that should have a copy, and are outside the group or are still loading it. */
function absentIn({ states, seats }: VerifyScope, digests: Verification['digests']): string[] {
  const servers = seats.filter(({ name, state, isFormer }) => !isFormer && (state !== 'voting' || !digests.has(name)))
  return [...new Set([...servers.map(({ name }) => name), ...states.flatMap(({ awaited }) => awaited)])].sort()
}

function verdictOf(states: readonly VerifiedState[], index: number): string {
  if (states.length === 0) return 'no member has a map or a state machine open'
  const unequal = states.filter(state => !state.isEqual).map(({ name }) => name)
  if (unequal.length === 0) return `The copies in this table are equal at index ${index}.`
  return `The copies of ${unequal.join(', ')} do not agree at index ${index}. \`apply\` and \`snapshot\` must be deterministic, and the same at every member. ${REPAIR}`
}

function gapsIn(
  states: readonly VerifiedState[],
  skipped: readonly StateInfo[],
  absent: readonly string[],
  missingServers: number,
): string[] {
  const gaps: string[] = []
  const add = (subjects: readonly { readonly name: string }[], reason: string): void => {
    if (subjects.length > 0) gaps.push(`Not compared, because ${reason}: ${listed(subjects.map(({ name }) => name))}.`)
  }
  if (absent.length > 0) gaps.push(`Not compared: ${clause(absent, 'is', 'are')} absent or still catching up.`)
  else if (missingServers > 0) gaps.push(`Not compared: ${missingServers} of the servers must be started first.`)
  add(
    states.filter(({ copies }) => copies.length === 1),
    'there is only one copy',
  )
  add(
    skipped.filter(({ holders }) => holders.length === 0),
    'no member has a copy open',
  )
  add(
    skipped.filter(({ holders }) => holders.length > 0),
    "tutti's own states may differ between members",
  )
  return gaps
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
