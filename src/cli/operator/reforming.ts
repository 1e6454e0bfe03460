import { type MemberReport, type Standing, TuttiError } from 'tutti'
import { hasQuorum } from '../../base/reports.js'
import type { Operator } from './operator.js'
import { checkOneGroup, silentIn } from './reports.js'

type Survivor = MemberReport & { readonly standing: { readonly history: NonNullable<Standing['history']> } }

/** How a group that has lost its quorum would continue. */
export interface ReformPlan {
  /** The group continues from the state or the log of this member. */
  readonly founder: Survivor
  /** Every process that has answered. */
  readonly reports: readonly MemberReport[]
  /** Names of the members that have not answered. */
  readonly missing: readonly string[]
  /** Names of the survivors that have, or may have, something that the founder lacks. */
  readonly ahead: readonly string[]
}

export interface ReformedGroup {
  readonly founder: string
  /** Names of the members of the new group. */
  readonly members: readonly string[]
  /** Names of the survivors that have not joined it in time. */
  readonly outside: readonly string[]
}

/** How long the survivors may take to join the founder. */
const GATHER_MS = 10_000

/**
 * Plans how to re-form a group.
 * @param from  the name of the founder. Default: the best survivor
 * @throws TuttiError if the group must not or cannot be re-formed
 */
export async function planReform(operator: Operator, from?: string): Promise<ReformPlan> {
  const { group } = operator
  const reports = await operator.find(reports => reports.some(hasQuorum))
  const running = reports.filter(hasQuorum)
  checkOneGroup(group, reports)
  if (running.length > 0) throw stillRunning(group, running[0])
  const survivors = reports.filter((report): report is Survivor => report.standing?.history != null).sort(byMerit)
  const candidates = from === undefined ? survivors : survivors.filter(({ name }) => name === from)
  if (candidates.length === 0) throw noFounder(group, reports, from)
  const [founder] = candidates
  const isApart = ({ standing }: Survivor) => standing.history.lineage !== founder.standing.history.lineage
  const apart = candidates.find(isApart)
  if (apart !== undefined) {
    const problem = `${founder.name} and ${apart.name} have histories that cannot be compared`
    throw new TuttiError('ERR_TUTTI_LINEAGE', `${problem}: choose one with --from MEMBER`)
  }
  const ahead = survivors.filter(other => isApart(other) || compareHistories(other, founder) > 0)
  return { founder, reports, missing: silentIn(reports), ahead: ahead.map(({ name }) => name) }
}

/**
 * Carries out a plan, and waits for the other survivors.
 * @throws TuttiError if the group has changed since the plan was made
 */
export async function reformGroup(operator: Operator, { founder, reports }: ReformPlan): Promise<ReformedGroup> {
  const outcome = await operator.instruct(founder, { action: 'reform' })
  if (outcome === 'has quorum') throw stillRunning(operator.group, founder)
  if (outcome !== undefined && outcome !== 'done') throw changed(operator.group)
  const insideOf = (now: readonly MemberReport[]): string[] => {
    const lineage = now.find(({ incarnation }) => incarnation === founder.incarnation)?.place?.lineage
    if (lineage === undefined || lineage === founder.standing.history.lineage) return []
    return now.filter(({ place }) => place?.lineage === lineage).map(({ name }) => name)
  }
  const outsideOf = (members: readonly string[]) =>
    reports.map(({ name }) => name).filter(name => !members.includes(name))
  const members = insideOf(await operator.watch(now => outsideOf(insideOf(now)).length === 0, GATHER_MS))
  if (members.length > 0) return { founder: founder.name, members, outside: outsideOf(members) }
  const problem = `${founder.name} has not reported a new group`
  throw new TuttiError('ERR_TUTTI_NETWORK', `${problem}: \`tutti state ${operator.group}\` shows what it does now`)
}

/**
 * Makes the plan again, because the operator may have taken a long time to confirm it.
 * @throws TuttiError if the plan is no longer the same
 */
export async function reviewPlan(operator: Operator, plan: ReformPlan, from?: string): Promise<ReformPlan> {
  const now = await planReform(operator, from)
  const gist = ({ founder, missing, ahead }: ReformPlan) => JSON.stringify([founder.name, missing, ahead])
  if (gist(now) !== gist(plan)) throw changed(operator.group)
  return now
}

function compareHistories({ standing: { history: a } }: Survivor, { standing: { history: b } }: Survivor): number {
  return Number(a.isLogged) - Number(b.isLogged) || a.era - b.era || a.view - b.view || a.index - b.index
}

/** Sorts survivors, the best founder first. A witness without a log lacks the application's own states. */
function byMerit(a: Survivor, b: Survivor): number {
  const isPartial = ({ standing }: Survivor) => Number(standing.isWitness && !standing.history.isLogged)
  const isWitness = ({ standing }: Survivor) => Number(standing.isWitness)
  const isOutdated = ({ standing }: Survivor) => Number(standing.history.view === 0)
  return (
    isOutdated(a) - isOutdated(b) ||
    isPartial(a) - isPartial(b) ||
    compareHistories(b, a) ||
    isWitness(a) - isWitness(b) ||
    (a.place?.rank ?? 0) - (b.place?.rank ?? 0)
  )
}

function stillRunning(group: string, { name, place, standing, seats }: MemberReport): TuttiError {
  // After a restore or a re-form, it may confirm no write until more servers have joined.
  const isFounder = standing?.history?.isLogged && seats === undefined && place?.size === 1
  const message = isFounder
    ? `${name} runs ${group} alone, so it needs no re-forming: if it waits for more servers, start them with empty directories`
    : `${name} has a quorum, so ${group} continues by itself and needs no re-forming`
  return new TuttiError('ERR_TUTTI_QUORUM', message)
}

const changed = (group: string): TuttiError =>
  new TuttiError('ERR_TUTTI_ABORTED', `${group} has changed meanwhile, and was not re-formed: run the command again`)

function noFounder(group: string, reports: readonly MemberReport[], from: string | undefined): TuttiError {
  const considered = reports.filter(({ name }) => from === undefined || name === from)
  if (considered.length === 0) return new TuttiError('ERR_TUTTI_NOT_MEMBER', `no member '${from}' of ${group} answers`)
  const names = considered.map(({ name }) => name).join(', ')
  const remedy =
    'start a member that has been a voter, or restore a backup. ' +
    'A group without logs begins empty once you have replaced its missing servers'
  return new TuttiError(
    'ERR_TUTTI_STATE',
    `${group} cannot continue from ${names}, with none of the group's state: ${remedy}`,
  )
}
