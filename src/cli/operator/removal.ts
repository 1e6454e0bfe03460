import { type MemberReport, TuttiError } from 'tutti'
import { hasQuorum } from '../../base/reports.js'
import type { InstructionOutcome } from '../../wire/instruction.js'
import type { Operator } from './operator.js'
import { silentIn, viewOf } from './reports.js'

export interface Removed {
  readonly removed: string
  /**
   * 'left' if the member received the instruction, and will not return. 'excluded' if it was silent, in which case it
   * rejoins if it is alive.
   */
  readonly how: 'left' | 'excluded'
}

/**
 * Takes a member out of a running group. One that answers is told to leave, because it would rejoin at once after an
 * exclusion. A silent one is excluded by the others without waiting for their failure timeout.
 */
export async function removeMember(operator: Operator, name: string, timeoutMs: number): Promise<Removed> {
  const isOver = operator.deadline(timeoutMs)
  const isListed = (reports: readonly MemberReport[]) =>
    reports.some(report => hasQuorum(report) && viewOf(report).includes(name))
  const isClear = (reports: readonly MemberReport[]) => reports.some(report => report.name === name && report.place)
  let reports = await operator.find(isClear)
  const target = targetIn(reports, name, operator.group)
  const isTarget = ({ endpoint }: MemberReport) =>
    endpoint.address === target?.endpoint.address && endpoint.port === target.endpoint.port
  // A supervisor may have started the member again.
  const isSuccessor = (report: MemberReport) =>
    report.name === name && report.place !== null && report.incarnation !== target?.incarnation && hasQuorum(report)
  let hasBegun = false
  const isDone = (reports: readonly MemberReport[]) =>
    target?.place === null
      ? !reports.some(isTarget)
      : (hasBegun && reports.some(isSuccessor)) || (reports.some(hasQuorum) && !isListed(reports))
  for (;;) {
    // An instruction holds for one view only, so it is repeated.
    const instructed = target === undefined ? excluderIn(reports, name) : reports.find(isTarget)
    if (instructed !== undefined) {
      const outcome = await operator.instruct(instructed, target ? { action: 'leave' } : { action: 'exclude', name })
      if (!hasBegun) refuse(outcome, name, operator.group)
      hasBegun ||= outcome === 'done'
    }
    reports = await operator.survey(isDone)
    if (isDone(reports)) return { removed: name, how: target === undefined ? 'excluded' : 'left' }
    if (isOver()) throw timedOut(reports, name, timeoutMs)
  }
}

/**
 * Returns the report of the member, or undefined if it is silent.
 * @throws TuttiError if it cannot be removed
 */
function targetIn(reports: readonly MemberReport[], name: string, group: string): MemberReport | undefined {
  const namesakes = reports.filter(report => report.name === name)
  const listing = reports.filter(report => viewOf(report).includes(name))
  // A joiner with the same name may be waiting for the silent member to be excluded.
  const target = namesakes.find(hasQuorum) ?? namesakes.find(({ place }) => place !== null || listing.length === 0)
  if (target !== undefined) return target
  if (!reports.some(hasQuorum)) throw withoutQuorum(name, group)
  if (!listing.some(hasQuorum)) {
    const names = [...new Set([...reports.map(({ name }) => name), ...silentIn(reports)])]
    const known = names.length > 10 ? `\`tutti top ${group}\` lists them` : `it has ${names.join(', ')}`
    throw new TuttiError('ERR_TUTTI_NOT_MEMBER', `${group} has no member '${name}': ${known}`)
  }
  if (excluderIn(reports, name) !== undefined) return undefined
  const problem = `${name} does not answer, and neither does a voter that could exclude it`
  throw new TuttiError('ERR_TUTTI_NETWORK', `${problem}: the group excludes it after its failure timeout`)
}

/** A voter that can have the member excluded. */
function excluderIn(reports: readonly MemberReport[], name: string): MemberReport | undefined {
  const lineage = reports.find(report => hasQuorum(report) && viewOf(report).includes(name))?.place?.lineage
  return reports.find(
    ({ name: own, voter, standing, place }) =>
      own !== name && voter && standing?.hasQuorum && place?.lineage === lineage,
  )
}

/** Throws if repeating the instruction would not help. */
function refuse(outcome: InstructionOutcome | undefined, name: string, group: string): void {
  if (outcome === 'no quorum') throw withoutQuorum(name, group)
  if (outcome === 'needed')
    throw new TuttiError(
      'ERR_TUTTI_QUORUM',
      `${group} could not write without ${name}, because too few voters would be left: start another server first`,
    )
}

const withoutQuorum = (name: string, group: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_QUORUM',
    `${group} has no quorum that could remove ${name}: start the missing members, or run \`tutti reform ${group}\``,
  )

function timedOut(reports: readonly MemberReport[], name: string, timeoutMs: number): TuttiError {
  const others = silentIn(reports).filter(each => each !== name)
  const cause = others.length > 0 ? `: the view change also waits for ${others.join(', ')}` : ''
  return new TuttiError('ERR_TUTTI_ABORTED', `${name} is still there after ${timeoutMs / 1_000} s${cause}`)
}
