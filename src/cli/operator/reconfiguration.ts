import { type ErrorCode, TuttiError } from 'tutti'
import type { ApprovalAnswer, ApprovalRequest } from '../../wire/approval.js'
import type { Operator } from './operator.js'

const REFUSALS: readonly ErrorCode[] = ['ERR_TUTTI_OPTION', 'ERR_TUTTI_VERSION', 'ERR_TUTTI_NOT_MEMBER']
/** This refusal ends once enough of the new members run, so the command waits. */
const ABSENCE: ErrorCode = 'ERR_TUTTI_MEMBERS'
/** A faulty member can invent a subject, but the true one is among this many most frequent ones. */
const SUBJECTS_MAX = 3

export interface Reconfiguration {
  /** Signs the approvals for a subject. */
  approve(subject: string): ApprovalRequest
  readonly timeoutMs: number
  /** Called when the number of missing approvals changes. */
  onWaiting(missing: number): void
  /** Called when the members begin to wait for new ones, or for others than before. */
  onPostponed(reason: string): void
}

/**
 * Approves a new list of members until the Byzantine group has adopted it. The answers are not signed, and up to k of
 * them may be lies, so each conclusion needs k + 1.
 */
export async function reconfigure(
  operator: Operator,
  { approve, timeoutMs, onWaiting, onPostponed }: Reconfiguration,
): Promise<void> {
  const isOver = operator.deadline(timeoutMs)
  const faultsMax = await operator.findByzantine()
  const inquiry = approve('')
  const newFaultsMax = (inquiry.members.length - 1) / 3
  let requests = [inquiry]
  /** The epoch to which the operator's approval applies. A concurrent change must not be overruled unnoticed. */
  let agreed: string | undefined
  let missing: number | undefined
  let absence: string | undefined
  for (;;) {
    const answers = await operator.approve(requests)
    if (answers.filter(({ isDone }) => isDone).length > Math.min(faultsMax, newFaultsMax)) return
    const refusal = refusalIn(answers, faultsMax)
    if (refusal !== undefined && refusal.code !== ABSENCE)
      throw new TuttiError(REFUSALS.find(each => each === refusal.code) ?? 'ERR_TUTTI_UNSUPPORTED', refusal.message)
    if (refusal !== undefined && refusal.message !== absence) onPostponed(refusal.message)
    absence = refusal?.message
    const open = answers.filter(({ subject, isDone }) => subject !== '' && !isDone)
    const subjects = byFrequency(open.map(({ subject }) => subject))
    const common = subjects.find(([, count]) => count > faultsMax)?.[0]
    agreed ??= common
    if (common !== undefined && common !== agreed)
      throw new TuttiError('ERR_TUTTI_MEMBERS', `${operator.group} has changed to another list of members meanwhile`)
    const counts = open.filter(({ subject }) => subject === agreed).map(answer => answer.missing)
    const count = requests[0] === inquiry || absence !== undefined ? undefined : counts.sort((a, b) => a - b)[faultsMax]
    if (count && count !== missing) onWaiting(count)
    missing = count ?? missing
    const signed = agreed === undefined ? subjects.slice(0, SUBJECTS_MAX).map(([subject]) => subject) : [agreed]
    if (signed.length > 0)
      requests = signed.map(each => requests.find(({ subject }) => subject === each) ?? approve(each))
    if (isOver()) throw timedOut(operator.group, absence, missing, timeoutMs)
  }
}

/** The refusal of at least one honest member, or of all that answer. */
function refusalIn(answers: readonly ApprovalAnswer[], faultsMax: number): ApprovalAnswer['refusal'] {
  const refusals = answers.flatMap(({ refusal }) => refusal ?? [])
  const [message, count] = byFrequency(refusals.map(({ message }) => message))[0] ?? ['', 0]
  if (count === 0 || (count <= faultsMax && count < answers.length)) return undefined
  const [[code]] = byFrequency(refusals.flatMap(each => (each.message === message ? each.code : [])))
  return { code, message: message.replace(/\p{Cc}/gu, ' ') }
}

const byFrequency = (values: readonly string[]): [value: string, count: number][] =>
  [...new Set(values)]
    .map((value): [string, number] => [value, values.filter(each => each === value).length])
    .sort((a, b) => b[1] - a[1])

function timedOut(
  group: string,
  absence: string | undefined,
  missing: number | undefined,
  timeoutMs: number,
): TuttiError {
  const cause = missing
    ? `${missing} more of its members must approve the same list at the same time`
    : `it may have the approvals, and change later: check with \`tutti state ${group}\` that it has a quorum`
  return new TuttiError(
    'ERR_TUTTI_ABORTED',
    `${group} has not changed after ${timeoutMs / 1_000} s: ${absence ?? cause}`,
  )
}
