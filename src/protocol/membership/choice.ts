import { invariant } from '../../base/errors.js'
import type { tutti } from '../../wire/generated/control.js'
import { OWN_LINEAGE_MS, PRESENT_MS, SEARCH_MS } from '../../wire/timing.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { compareWeight, isYounger, type LineageClaim, PROVISIONAL_FORKS, precedes } from './quorum/precedence.js'
import type { Sightings } from './sightings.js'

/** A member that has given up its lineage, or an excluded joiner, founds one after this time without a sign of any. */
const GIVEN_UP_MS = 10_000
/** How long an heir lets a newcomer search. A group that both can reach answers sooner. */
const NEWCOMER_MS = SEARCH_MS / 4
/** How long a joiner that has accepted an invitation refuses those of other lineages. */
const INVITATION_MS = 1_000
/** Any member that knows the decision on this one's view would have sent it much earlier. */
const LEFT_BEHIND_MS = 2_500
/** Late beacons of an ended view arrive for less than the first time. By the second, the other side has reported. */
const RIVAL_MS = { report: 3_000, stop: 5_000 }
/** How long a member waits for a quorum before it continues although others may have continued too. */
const FORK_MS = 2_000
/** How long a member that cannot continue the group waits for a quorum before it looks for a group again. */
const START_OVER_MS = 2_500

type Act = 'wait' | 'join' | 'found' | 'restart' | 'give way' | 'start over' | 'stop'
/** A rule that waits may return the time until which it applies. */
type Condition<Situation> = (situation: Situation, seen: Sightings, nowMs: number) => boolean | number
type Rules<Situation, Reason = string> = readonly (readonly [Act, Reason, Condition<Situation>])[]
export type GroupChoice<Reason> = { readonly act: Act; readonly reason: Reason; readonly untilMs?: number }

/** Decides which group a member follows. The first rule that applies wins; among timed waits, the longest does. */
export function choose<S, R>(rules: Rules<S, R>, situation: S, seen: Sightings, nowMs: number): GroupChoice<R> {
  let choice: GroupChoice<R> | undefined
  for (const [act, reason, applies] of rules) {
    const result = applies(situation, seen, nowMs)
    if (result === true) return choice ?? { act, reason }
    if (result !== false && result > (choice?.untilMs ?? nowMs)) choice = { act, reason, untilMs: result }
  }
  invariant(false, 'the last rule always applies')
}

/** A member without a view, at the beginning of its search. */
export interface Searcher {
  /** It has just started, has given up its lineage for another one, or was excluded. */
  readonly past: 'new' | 'given up' | 'excluded'
  readonly fromMs: number
  /** Its role allows it. */
  readonly mayFound: boolean
  /** What its log has of an established group. */
  readonly log: 'nothing' | 'views' | 'messages'
  /** Its `join` has not resolved, so it holds no state of its group, which may have ended since. */
  readonly mayStartOver: boolean
}

/**
 * An heir may hold the last copy of a state (discovery/heir.ts). It founds the group when both of these hold:
 * 1. Its old group has had the time to send a beacon, and nobody with a better claim is in sight.
 * 2. An empty process or group has appeared, which would otherwise take over. Only an heir notes those.
 */
const isHeirDue: Condition<Searcher> = (s, seen, nowMs) => {
  const hasListened = nowMs >= s.fromMs + OWN_LINEAGE_MS && !seen.has('own pause', nowMs)
  if (!hasListened || seen.has('senior group', nowMs) || seen.has('better heir', nowMs)) return false
  const isNewcomerAlone =
    seen.has('newcomer', nowMs) &&
    seen.hasLasted('newcomer', NEWCOMER_MS, nowMs) &&
    nowMs >= seen.untilMs('group', OWN_LINEAGE_MS)
  return isNewcomerAlone || seen.has('junior group', nowMs)
}

export const FOUNDING = [
  ['wait', 'role', s => !s.mayFound],
  // A lineage that was given up is over, but only a restart or a re-form can continue the messages in a log.
  ['wait', 'log', s => s.log === 'messages' || (s.log === 'views' && s.past !== 'given up')],
  ['found', 'heir', isHeirDue],
  // The others have excluded it, so their lineage continues. If it founded another, two groups would act at once (C7).
  ['wait', 'excluded', s => s.past === 'excluded' && !s.mayStartOver],
  ['wait', 'search', s => s.fromMs + (s.past === 'new' ? SEARCH_MS : GIVEN_UP_MS)],
  ['wait', 'better founder', (s, seen) => seen.untilMs('better founder', s.past === 'new' ? undefined : GIVEN_UP_MS)],
  // Others may have founded the group meanwhile. Without time to read their packets, it would found a second one.
  ['wait', 'pause', (_, seen) => seen.untilMs('own pause')],
  ['found', 'alone', () => true],
] as const satisfies Rules<Searcher>

/** A member without a view has an invitation. */
interface Invited {
  readonly into: string
  readonly hasDiskFailed: boolean
  readonly deafUntilMs: number
  /** Present if another lineage has excluded it. */
  readonly rejoinAtMs?: number
  /** It holds state of another lineage, and could found a group with it. */
  readonly isHeir: boolean
}

const invitedFromMs = (seen: Sightings): number => seen.last('invitation')?.sinceMs ?? 0
const mayLoseState = (s: Invited, seen: Sightings): boolean => s.isHeir && seen.last('senior group')?.lineage !== s.into

export const JOINING = [
  ['wait', 'disk', s => s.hasDiskFailed],
  ['wait', 'multicast', (s, seen) => seen.last('group') === undefined && s.deafUntilMs],
  // 1. b restarts behind a partition, and waits for a second member. 2. The group excludes c. 3. b invites c first.
  // 4. They confirm writes, which the merge with the group discards.
  ['wait', 'just excluded', s => s.rejoinAtMs !== undefined && s.rejoinAtMs + OWN_LINEAGE_MS],
  ['wait', 'own lineage', (s, seen) => s.rejoinAtMs !== undefined && seen.untilMs('own quorum')],
  // An invitation does not show whether newcomers have sent it, and joining those would discard this member's state.
  // So it waits for a beacon of that group, but not for ever: with `peers`, none may arrive.
  ['wait', 'heir', (s, seen) => mayLoseState(s, seen) && invitedFromMs(seen) + PRESENT_MS],
  // The beacon has shown newcomers. They give way once this member or a better heir has founded the group.
  ['wait', 'junior group', (s, seen) => mayLoseState(s, seen) && seen.untilMs('junior group')],
  ['join', 'no other invitation', (s, seen) => (seen.last('accepted invitation')?.lineage ?? s.into) === s.into],
  // Two groups that do not reach each other may both invite it. One would then wait for a member that never comes.
  ['wait', 'invited elsewhere', (_, seen) => (seen.last('accepted invitation')?.sinceMs ?? 0) + INVITATION_MS],
  ['join', 'not admitted elsewhere', () => true],
] as const satisfies Rules<Invited>

/** A member without a view has a log. `FounderChoice` picks the proposer among those that may restart. */
export const RESTARTING = [
  ['wait', 'quorum', (s, seen) => seen.untilMs('quorum', s.hasSeats ? undefined : PRESENT_MS)],
  ['wait', 'group', (s, seen) => !s.hasSeats && seen.untilMs('group', PRESENT_MS)],
  ['wait', 'too few logs', s => !s.hasQuorum],
  ['wait', 'pledge', s => s.isPledged],
  ['restart', 'enough logs', () => true],
] as const satisfies Rules<{ hasSeats: boolean; hasQuorum: boolean; isPledged: boolean }>

/** A member whose view has lost its quorum. */
export interface Stranded {
  readonly forMs: number
  /** The missing voters are dead, enough processes are there, and it has listened for newer survivors. */
  readonly isReady: boolean
  /** How much longer than the senior of its side it waits before it forks. Infinite if it must not. */
  readonly forkDelayMs: number
  readonly isLogged: boolean
  readonly isEnrolled: boolean
  readonly neverVotes: boolean
}

export const STRANDED = [
  ['found', 'presumed', (s, seen, nowMs) => s.isReady && s.forMs >= FORK_MS && !seen.has('newer survivor', nowMs)],
  ['found', 'fork', s => !s.neverVotes && s.forMs >= FORK_MS + s.forkDelayMs],
  ['start over', 'seat needed', (_, seen, nowMs) => seen.has('returned seat', nowMs)],
  ['wait', 'short outage', s => s.forMs < START_OVER_MS],
  ['start over', 'log needed', (s, seen, nowMs) => s.isLogged && seen.has('restarted peer', nowMs)],
  ['start over', 'no vote', s => !s.isEnrolled || (s.neverVotes && !s.isLogged)],
  ['wait', 'no quorum', () => true],
] as const satisfies Rules<Stranded>

/** A member with a view, and a beacon. Most beacons are those of its own coordinator, and need no function. */
export interface Meeting {
  readonly beacon: tutti.Hail.$Properties
  readonly theirs: LineageClaim
  readonly view: Pick<AgreedView, 'lineage' | 'origin' | 'id' | 'logged' | 'seats' | 'quorumMin' | 'minoritySince'>
  /** The era of a view with seats, while this member holds a lease in it. */
  readonly era: number | undefined
  readonly isProvisional: boolean
  /** The members' logs contain messages. */
  readonly hasHistory: boolean
  readonly hasQuorum: boolean
  readonly areMissingDead: boolean
  isCoordinator(): boolean
  holdsState(): boolean
  ours(): LineageClaim
}

/** By how many views this member's last quorum is later than that of a minority of its origin. */
function leadOverMinority({ view, theirs }: Meeting): number {
  const since = theirs.origin === view.origin && theirs.substance?.minoritySince
  return since ? (view.minoritySince ?? view.id) - since : 0
}
const isLoneNewcomer = ({ view, theirs }: Meeting): boolean => theirs.substance?.voters === 1 && isYounger(theirs, view)
/** Positive if a member without a quorum would lose state by joining the other lineage, which is then *lighter*. */
export const leadIn = (s: Meeting): number =>
  leadOverMinority(s) || compareWeight(s.ours(), s.theirs) || Number(isLoneNewcomer(s) && s.holdsState())
const isOwn = (s: Meeting): boolean => s.theirs.lineage === s.view.lineage
const isForeign = (s: Meeting): boolean => s.view.logged && s.theirs.origin !== s.view.origin
const decides = (s: Meeting): boolean => s.hasQuorum && s.isCoordinator()
/** A later view without a quorum may need this member's seat for a restart. */
const isHeeded = (s: Meeting): boolean => !!s.beacon.canDecide || (isOwn(s) && s.view.seats !== undefined)
/** Two eras of a lineage hold leases at once only if two servers run with copies of one log. */
const eraLead = (s: Meeting): number => (isOwn(s) && s.era !== undefined ? s.era - (s.beacon.era ?? s.era) : 0)
const hasRival: Condition<Meeting> = (s, seen, now) => eraLead(s) < 0 && seen.hasLasted('rival', RIVAL_MS.report, now)
/** A log that has lost its end can restart the group's first view, whose id and quorum then mean nothing. */
const isVoid = (s: Meeting): boolean => s.view.logged && s.isProvisional && s.theirs.forks !== PROVISIONAL_FORKS
/** In the same view, another member may have a quorum that would be gone if this one gave up its incarnation. */
const isLater = (s: Meeting): boolean => isOwn(s) && (isVoid(s) || (s.beacon.view ?? 0) > s.view.id)
/** Confirmed writes outrank weight, so a voter may have continued the group and lost the merge. */
const hasConfirmed = (s: Meeting): boolean => leadIn(s) > 0 && s.theirs.substance?.confirms === true

/** Notes what a beacon shows of this member's own lineage. */
export function noteMeeting(s: Meeting, seen: Sightings, nowMs: number): void {
  if (!isHeeded(s)) return
  if (eraLead(s) !== 0) seen.note('rival', nowMs)
  if (isLater(s) && !hasRival(s, seen, nowMs))
    seen.note('later view', nowMs, s.hasQuorum && !isVoid(s) ? { sinceMs: nowMs } : {})
}

export const MEETING = [
  // 1. b restarts behind a partition, and founds a lineage. 2. It hears a, which waits for c. 3. c restarts, and
  // joins b. 4. They confirm a write before a continues, and replace a's state.
  ['give way', 'heavier survivor', s => !!s.beacon.survivor && s.isProvisional && leadIn(s) < 0],
  ['wait', 'no quorum there', s => !isHeeded(s)],
  ['wait', 'conflict', s => isForeign(s) && s.hasHistory && !!s.beacon.hasHistory],
  ['wait', 'own history', s => isForeign(s) && s.hasHistory],
  // Two eras hold leases at once only if a server's log was copied, and the copy has voted for the later one. Without
  // this rule, both sides would go on confirming writes at the same indexes. The later era rests on that false vote,
  // so it is the one that stops (S7).
  ['stop', 'copied log', (s, seen, nowMs) => eraLead(s) > 0 && seen.hasLasted('rival', RIVAL_MS.stop, nowMs)],
  ['wait', 'rival', hasRival],
  ['start over', 'left behind', (s, seen, nowMs) => isLater(s) && seen.hasLasted('later view', LEFT_BEHIND_MS, nowMs)],
  ['wait', 'own lineage', isOwn],
  ['join', 'history', s => decides(s) && (isForeign(s) || !s.view.logged) && !!s.beacon.hasHistory],
  // Members of an older release would switch off the `quorumMin` on which this lineage relies.
  ['wait', 'outdated', s => !s.theirs.substance && s.view.quorumMin > 1 && !s.isProvisional],
  ['join', 'precedence', s => decides(s) && precedes(s.theirs, s.ours())],
  ['wait', 'quorum', s => s.hasQuorum],
  ['join', 'voter has moved', (s, seen, nowMs) => hasConfirmed(s) && seen.has('voter elsewhere', nowMs)],
  // The other lineage may consist of servers that have restarted empty. If this member joined them, their state would
  // replace the last copy of the group's.
  ['wait', 'lighter', s => leadIn(s) > 0],
  // 1. A partition separates {a, b}, and a continues. 2. c starts, and waits for a second member. 3. b joins c.
  // 4. Both sides lead.
  ['wait', 'provisional', s => s.theirs.forks === PROVISIONAL_FORKS && !s.isProvisional && !s.areMissingDead],
  ['join', 'stranded', () => true],
] as const satisfies Rules<Meeting>
