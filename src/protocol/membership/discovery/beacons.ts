import type { Endpoint, Member } from '../../../base/types.js'
import { fromHex, toHex } from '../../../wire/bytes.js'
import { hash32 } from '../../../wire/checksum.js'
import type { ControlBody } from '../../../wire/control-codec.js'
import { keyOf } from '../../../wire/endpoints.js'
import { hasFeature, REFORMS, SHARED_STATE, WEIGHT } from '../../../wire/features.js'
import { tutti } from '../../../wire/generated/control.js'
import { MEMBERS_MAX } from '../../../wire/limits.js'
import { reformsOf } from '../../../wire/reforms.js'
import { BEACON_MS_MAX, BEACON_MS_MIN, HASTENED_BEACON_MS } from '../../../wire/timing.js'
import { isEnrolled } from '../../../wire/topology.js'
import { lacksVoters, originOf } from '../../../wire/view-codec.js'
import type { Merge } from '../agreement/requested-changes.js'
import type { MembershipEffects, MembershipOptions } from '../effects.js'
import { compareWeight, type LineageClaim, PROVISIONAL_FORKS, precedes, weightOf } from '../quorum/precedence.js'
import type { ViewWatch } from '../view-watch.js'
import { leasedEra, Rivals } from './rivals.js'

/** How long a request to join another lineage counts. The lineage may be gone after that. */
const WANTED_MS = 1_000
/**
 * How long a member without a quorum receives beacons of a later view of its lineage before it considers itself
 * excluded. Any member that knows the decision would have sent it much earlier.
 */
const LEFT_BEHIND_MS = 2_500
/** Interval of the reports about a group with another history. */
const CONFLICT_MS = 10_000
/** A lineage that has not merged after this many of its beacons may receive no multicast, so it gets unicasts. */
const IGNORED_MAX = 5
/** A beacon with the marks of this many members fits into the smallest packet. */
const MARKED_MEMBERS_MAX = 48

/** What a member without a quorum knows of those that could continue the group. */
export interface Survivors {
  /** Present if this member is a candidate to continue the group. */
  readonly survivor: tutti.Survivor.$Properties | undefined
  /** The endpoint of a better candidate, if one is known. */
  readonly newer: Endpoint | undefined
}

interface Wanted {
  readonly lineage: string
  readonly beacon: tutti.Hail.$Properties
  /** Both lineages keep logs, and these have nothing in common. */
  readonly isForeign: boolean
  readonly untilMs: number
}

/**
 * Beacons let lineages of one group find each other. The coordinator of each lineage multicasts them; the receiver
 * decides which lineage ends (C7). The survivors of a lost quorum send them too, so that the newest one can count the
 * others.
 *
 * With peers, a process may list one member only, and no member may list it. So each member refers such outsiders to
 * the coordinator, whose next beacon goes to them too.
 */
export class Beacons {
  deadlineMs = Number.POSITIVE_INFINITY
  /** From this time, any turn sends the next beacon, which usually saves an idle member a timer wake-up. */
  earliestMs = Number.POSITIVE_INFINITY
  #lastMs = 0
  readonly #options: MembershipOptions
  readonly #send: MembershipEffects['send']
  /** The endpoints outside the view that have sent frames since the last beacon. */
  readonly #unknownPeers = new Map<string, Endpoint>()
  /** Number of beacons that this member has ignored as the coordinator of its view. */
  #ignored = 0
  /** The lineage that this member has requested to join, and until when that counts. */
  #wanted: Wanted | null = null
  /** First and last beacon of a later view of this member's lineage, received without a quorum. */
  #laterViewFromMs = 0
  #laterViewAtMs = Number.NEGATIVE_INFINITY

  readonly #rivals = new Rivals()
  #conflictAtMs = Number.NEGATIVE_INFINITY

  constructor(send: MembershipEffects['send'], options: MembershipOptions) {
    this.#send = send
    this.#options = options
  }

  onInstalled(nowMs: number): void {
    this.#wanted = null
    this.#ignored = 0
    this.#laterViewAtMs = Number.NEGATIVE_INFINITY
    this.deadlineMs = Math.min(this.deadlineMs, nowMs + this.#intervalMs)
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.deadlineMs || nowMs >= this.earliestMs
  }

  /** Sends the beacon or the referrals. */
  send(watch: ViewWatch, { survivor, newer }: Survivors, nowMs: number): void {
    this.#lastMs = nowMs
    this.earliestMs = nowMs + BEACON_MS_MIN
    this.deadlineMs = nowMs + this.#intervalMs
    const { contacts } = watch.streams
    const unknownPeers = [...this.#unknownPeers.values()].filter(from => !contacts.isMember(from))
    this.#unknownPeers.clear()
    const coordinator = watch.coordinator(nowMs)
    const isSurvivor = survivor !== undefined
    if (coordinator === watch.rank || (isSurvivor && newer === undefined)) {
      const beacon = this.#beaconOf(watch, survivor, nowMs)
      for (const to of [null, ...unknownPeers]) this.#send(to, 0, 0, beacon)
      return
    }
    // Followers are many, so only the newest survivor multicasts.
    if (isSurvivor) this.#send(newer!, 0, 0, this.#beaconOf(watch, survivor, nowMs))
    if (coordinator !== undefined) {
      for (const refer of unknownPeers)
        this.#send(contacts.endpoints[coordinator], watch.view.tag, watch.rank, { refer })
    }
  }

  /** A member of another view has sent its status. */
  onStatus(from: Endpoint): void {
    if (this.#options.hasPeers) this.#addUnknownPeer(from)
  }

  /** Called for a beacon whose lineage this member does not ask to join. */
  onIgnored(from: Endpoint, watch: ViewWatch, nowMs: number): void {
    if (this.#options.hasPeers || (watch.isCoordinator(nowMs) && ++this.#ignored > IGNORED_MAX))
      this.#addUnknownPeer(from)
  }

  /** A request to join has reached a member other than the coordinator. */
  onJoin(from: Endpoint, nowMs: number): void {
    if (!this.#options.hasPeers) return
    this.#addUnknownPeer(from)
    this.sendSoon(nowMs)
  }

  /** Another member refers an outsider to this one. Returns false if the frame is malformed. */
  onRefer({ address, port }: tutti.Refer.$Properties, watch: ViewWatch, nowMs: number): boolean {
    if (!address || !port || port > 0xffff) return false
    // Two members that disagree about the coordinator must not pass a referral back and forth.
    if (watch.isCoordinator(nowMs)) this.onJoin({ address, port }, nowMs)
    return true
  }

  /** Sends the next beacon early, so that a joiner that gets no answer notices this group before founding its own. */
  sendSoon(nowMs: number): void {
    this.deadlineMs = Math.min(this.deadlineMs, Math.max(nowMs, this.#lastMs + HASTENED_BEACON_MS))
  }

  /** How much heavier this member's lineage is than that of the beacon. */
  leadOver(beacon: tutti.Hail.$Properties, watch: ViewWatch): number {
    return compareWeight(this.#claimOf(watch), claimIn(beacon))
  }

  /**
   * Decides how to react to a beacon:
   * - 'join': request to join its lineage.
   * - 'excluded': this member's own lineage has moved on without it.
   * - 'conflict': each side has logged messages that the other one lacks, so neither may end.
   * - 'rival', 'stop': this lineage runs twice, and the other side or this one must stop.
   * - 'outdated': the other lineage lacks a feature on which this one relies.
   * - 'give up': abandon this provisional lineage, and wait for the other one like a new process.
   */
  onBeacon(
    beacon: tutti.Hail.$Properties,
    watch: ViewWatch,
    areMissingDead: boolean,
    nowMs: number,
  ): 'ignore' | 'join' | 'excluded' | 'conflict' | 'rival' | 'stop' | 'outdated' | 'give up' {
    const claim = claimIn(beacon)
    const theirs = claim.lineage
    const { lineage: ours, origin, id, logged, seats } = watch.view
    // 1. b restarts behind a partition, and founds a lineage. 2. It hears a, which waits for c. 3. c restarts, and
    // joins b. 4. They confirm a write before a continues, and replace a's state.
    if (beacon.survivor && isProvisional(watch) && this.leadOver(beacon, watch) < 0) return 'give up'
    // A later view without a quorum may need this member's seat for a restart.
    if (!beacon.canDecide && (seats === undefined || theirs !== ours)) return 'ignore'
    const isForeign = logged && claim.origin !== origin
    if (isForeign && hasLoggedMessages(watch)) {
      return beacon.hasHistory && this.#mayReport(nowMs) ? 'conflict' : 'ignore'
    }
    if (theirs === ours) {
      const step = this.#rivals.onBeacon(leasedEra(watch, nowMs), beacon.era ?? undefined, nowMs)
      if (step !== undefined) return step === 'stop' ? step : this.#mayReport(nowMs) ? 'rival' : 'ignore'
      // A log that has lost its end can restart the group's first view, whose id and quorum then mean nothing.
      if (logged && isProvisional(watch) && beacon.forks !== PROVISIONAL_FORKS)
        return this.#isLeftBehind(false, nowMs) ? 'excluded' : 'ignore'
      // Only a later view counts. In the same view another member may have a quorum that needs this one: 1. This member
      // gives up its incarnation. 2. The quorum of the view is gone.
      return (beacon.view ?? 0) > id && this.#isLeftBehind(watch.hasQuorum, nowMs) ? 'excluded' : 'ignore'
    }
    const wanted = { lineage: theirs, beacon, isForeign, untilMs: nowMs + WANTED_MS }
    const isWanted = watch.hasQuorum
      ? watch.isCoordinator(nowMs) && this.#yields(wanted, watch)
      : this.#mayMove(beacon, watch, areMissingDead)
    if (!isWanted) return losesQuorumMin(beacon, watch) && this.#mayReport(nowMs) ? 'outdated' : 'ignore'
    this.#wanted = wanted
    return 'join'
  }

  /**
   * Decides how to react to another lineage's invitation, by the current state. Returns the merge to propose, 'go' to
   * move alone because there is no quorum to decide, or 'stay'.
   *
   * Precedence can change while beacons travel, so each side may think that it loses. The side that is invited first
   * decides for both: a lineage does not end for one that it has invited, and invites nobody once it is about to end
   * (admission.ts).
   */
  onInvite(into: string, watch: ViewWatch, areMissingDead: boolean, nowMs: number): Merge | 'stay' | 'go' {
    const wanted = this.#wanted
    if (wanted?.lineage !== into || nowMs >= wanted.untilMs) return 'stay'
    const { beacon, isForeign } = wanted
    if (isForeign && hasLoggedMessages(watch)) return 'stay'
    if (!watch.hasQuorum) return this.#mayMove(beacon, watch, areMissingDead) ? 'go' : 'stay'
    if (!this.#yields(wanted, watch)) return 'stay'
    return { into, isDue: isEmpty => (isEmpty || !isForeign) && this.#yields(wanted, watch) }
  }

  /** Whether this member's lineage, which has a quorum, gives way to the other one. */
  #yields({ beacon, isForeign }: Wanted, watch: ViewWatch): boolean {
    if ((isForeign || !watch.view.logged) && beacon.hasHistory) return true
    if (losesQuorumMin(beacon, watch)) return false
    return precedes(claimIn(beacon), this.#claimOf(watch))
  }

  /**
   * Whether a member without a quorum may move to the lineage of that beacon. A lighter one may consist of restarted
   * servers, whose state would replace the group's. And the member must not establish a provisional one while a missing
   * voter may continue: 1. A partition separates {a, b}, and a continues. 2. c starts, and waits for a second member.
   * 3. b joins c. 4. Both sides lead.
   */
  #mayMove(beacon: tutti.Hail.$Properties, watch: ViewWatch, areMissingDead: boolean): boolean {
    if (losesQuorumMin(beacon, watch)) return false
    // Confirmed writes outrank weight, so a voter may have continued the group and lost the merge.
    if (this.leadOver(beacon, watch) > 0) return watch.quorumLoss.hasVoterMovedOn && beacon.substance?.confirms === true
    return beacon.forks !== PROVISIONAL_FORKS || isProvisional(watch) || areMissingDead
  }

  #addUnknownPeer({ address, port }: Endpoint): void {
    const endpoint = { address, port }
    this.#unknownPeers.set(keyOf(endpoint), endpoint)
    if (this.#unknownPeers.size > MEMBERS_MAX) this.#unknownPeers.delete(this.#unknownPeers.keys().next().value!)
  }

  /** Limits the reports about a lineage that cannot merge with this one. */
  #mayReport(nowMs: number): boolean {
    if (nowMs < this.#conflictAtMs + CONFLICT_MS) return false
    this.#conflictAtMs = nowMs
    return true
  }

  #claimOf(watch: ViewWatch): LineageClaim {
    const { view } = watch
    const forks = isProvisional(watch) ? PROVISIONAL_FORKS : view.forks
    const voters = view.members.filter((_, rank) => isEnrolled(view, rank)).length
    const hasChanges = this.#options.hasChanges()
    const weighed = hasFeature(view, WEIGHT) &&
      !view.logged && {
        weight: weightOf(view, hasChanges),
        confirms: hasChanges && view.quorumMin > 1 && !lacksVoters(view),
      }
    const isCounted = hasFeature(view, REFORMS) && view.logged
    const reforms = isCounted ? (reformsOf(view, this.#options.writeIndex()).reforms ?? 0) : undefined
    const substance = { history: this.#history(watch), voters, logged: view.logged, reforms, ...weighed }
    const { lineage, origin } = view
    return { lineage, origin, forks, substance: hasFeature(view, SHARED_STATE) ? substance : undefined }
  }

  #history({ streams }: ViewWatch): tutti.Substance.History {
    const { History } = tutti.Substance
    if (this.#options.hasChanges()) return History.CHANGES
    return streams.hasMessages ? History.MESSAGES : History.EMPTY
  }

  #beaconOf(watch: ViewWatch, survivor: Survivors['survivor'], nowMs: number): ControlBody {
    const { view } = watch
    const { lineage, forks, substance } = this.#claimOf(watch)
    const canDecide = watch.hasFreshQuorum && !watch.isGivingWay(nowMs)
    const hasHistory = hasLoggedMessages(watch)
    const marks = isProvisional(watch) ? view.members.slice(0, MARKED_MEMBERS_MAX).flatMap(marksOf) : []
    return {
      hail: {
        lineage: fromHex(lineage),
        canDecide,
        view: view.id,
        forks,
        origin: originOf(view),
        hasHistory,
        substance,
        marks,
        era: leasedEra(watch, nowMs),
        survivor,
      },
    }
  }

  /** Called for a beacon of a later view of this lineage. Returns whether this member must consider itself excluded. */
  #isLeftBehind(hasQuorum: boolean, nowMs: number): boolean {
    if (hasQuorum || nowMs - this.#laterViewAtMs > LEFT_BEHIND_MS) this.#laterViewFromMs = nowMs
    this.#laterViewAtMs = nowMs
    return nowMs - this.#laterViewFromMs >= LEFT_BEHIND_MS
  }

  get #intervalMs(): number {
    return BEACON_MS_MIN + ((BEACON_MS_MAX - BEACON_MS_MIN) * this.#options.random()) / 2 ** 32
  }
}

function claimIn({ lineage, origin, forks, substance }: tutti.Hail.$Properties): LineageClaim {
  const first = origin?.length === 8 ? origin : lineage!
  return { lineage: toHex(lineage!), origin: toHex(first), forks: forks ?? 0, substance }
}

const utf8 = new TextEncoder()

/**
 * Hashes of a member's name and endpoint. A member of 0.2 without a quorum needs them to find out that its voters have
 * restarted.
 */
const marksOf = ({ name, endpoint }: Member): number[] =>
  [name, keyOf(endpoint)].map(text => hash32(utf8.encode(text)) >>> 0)

/** The lineage has never had the members that its founder expects, so no application has relied on it. */
export const isProvisional = (watch: ViewWatch): boolean => watch.view.expect > 0 && !hasLoggedMessages(watch)

/**
 * The other lineage has members of an older release, which would switch off the `quorumMin` on which this one relies.
 */
const losesQuorumMin = ({ substance }: tutti.Hail.$Properties, watch: ViewWatch): boolean =>
  !substance && watch.view.quorumMin > 1 && !isProvisional(watch)

/** Whether the members' logs contain messages. */
const hasLoggedMessages = ({ view, streams }: ViewWatch): boolean => view.logged && streams.index > 0
