import { LRUCache } from 'lru-cache'
import { invariant } from '../../../base/errors.js'
import type { Endpoint } from '../../../base/types.js'
import { toHex } from '../../../wire/bytes.js'
import type { ControlBody } from '../../../wire/control-codec.js'
import { isSame, textOf } from '../../../wire/endpoints.js'
import type { tutti } from '../../../wire/generated/control.js'
import { VERSION } from '../../../wire/header.js'
import { JOIN_MS_MAX, JOIN_MS_MIN, SEARCH_MS } from '../../../wire/timing.js'
import type { AgreedView, Peer } from '../../../wire/view-codec.js'
import type { Searcher } from '../choice.js'
import { choose, FOUNDING, JOINING } from '../choice.js'
import type { MembershipEffects, MembershipOptions } from '../effects.js'
import { PROVISIONAL_FORKS } from '../quorum/precedence.js'
import { AnnouncedLogs, announcedLogOf } from '../restart/announced-logs.js'
import { GroupRestart } from '../restart/group-restart.js'
import { isBlank, missing, originIn } from '../restart/restart-rules.js'
import type { Sighting, Sightings } from '../sightings.js'
import { joinRequest } from './admission.js'
import { claimIn } from './beacons.js'
import { isBetterHeir, yieldsToHeir } from './heir.js'
import { type JoinBlocker, joinBlockerOf, REACHED } from './join-blockers.js'
import { WitnessFounding } from './witness-founding.js'

/** How long the request of another joiner counts. */
const JOINER_MS = 1_000
/** A timer that is this late shows that the process has paused. */
const LISTEN_PAUSE_MS = 100
/**
 * How long a member that was excluded for receiving no multicast waits for some before it rejoins anyway. With `peers`,
 * multicasts may go to members only.
 */
const DEAF_MS_MAX = 60_000
/** A former member answers a new process within this time, so that the latter knows of it when it founds a group. */
const REMINDER_MS = SEARCH_MS / 3
/** A joiner skips its next multicast request after hearing this many joiners with precedence. */
const CROWD = 32
const LINEAGE_BYTES = 8
/** What an endpoint adds to a frame besides the text of its address: two tags, a length and the port. */
const ENDPOINT_FIELDS_BYTES = 6
const RESTART_UNDER_WAY =
  'enough logs are there, and the group is restarting from them. ' +
  'If this lasts, check whether the disks are slow, and whether each member receives the packets of the others'
const RESTART_AWAITS_LOCKS =
  'the group restarts once any locks of its absent servers have expired, which takes at most `failureTimeoutMs`. ' +
  'Wait, or start those servers'

/**
 * Looks for a group, or founds one. It repeats its request to join, with randomized exponential back-off, until a view
 * includes this member. A sign of an established group or of other joiners delays founding.
 *
 * Invariant: of new processes that can reach each other, only the one with the lowest incarnation founds a group. An
 * heir may found one before it or beside it (heir.ts).
 */
export class Discovery {
  /** The view that continues the group of this member's log, once it is chosen. */
  revived: AgreedView | null = null
  /** The last view of the group whose state this member holds, if it is an heir. */
  readonly heirOf: AgreedView | undefined
  /** Why this member must not found a group, or null. */
  conflict: string | null = null
  readonly #options: MembershipOptions
  readonly #lineage: string | null
  readonly #effects: MembershipEffects
  readonly #groupRestart: GroupRestart | undefined
  /** Only a witness with a log and `servers` has one. */
  readonly #witnessFounding: WitnessFounding | undefined
  /** Others that try to restart the group, if this member has no log that could help them. */
  readonly #restartingLogs = new AnnouncedLogs()
  #requestAtMs: number
  readonly #searcher: Searcher
  readonly #seen: Sightings
  #intervalMs = JOIN_MS_MIN
  /** When this member last sent a request in response to a member's status. */
  #statusAnsweredAtMs = Number.NEGATIVE_INFINITY
  /** Incarnations of the joiners with precedence that this member has heard since its last request. */
  readonly #crowd = new Set<string>()
  /** By incarnation: when a joiner without a log that has been in a group was last heard. */
  readonly #formerMemberAtMs = new LRUCache<string, number>({ max: CROWD })
  /** By incarnation: when any other joiner was last heard. */
  readonly #joinerAtMs = new LRUCache<string, number>({ max: CROWD })
  /** Before this time the member accepts an invitation only if it has received multicast of a group. */
  readonly #deafUntilMs: number
  /** `Exclusions.unreached`, without the members that have answered since. */
  #unreached: readonly Peer[]

  /** @param lineage  the one that this member knows, or null */
  constructor(
    options: MembershipOptions,
    past: Searcher['past'],
    lineage: string | null,
    effects: MembershipEffects,
    nowMs: number,
  ) {
    const { rejoinAtMs, isDeaf, unreached } = options.exclusions
    const wasExcluded = past === 'excluded'
    const fromMs = wasExcluded ? Math.max(nowMs, rejoinAtMs) : nowMs
    this.#options = options
    this.#lineage = lineage
    this.#effects = effects
    this.#deafUntilMs = wasExcluded && isDeaf ? fromMs + DEAF_MS_MAX : 0
    this.#unreached = wasExcluded ? unreached : []
    this.#seen = options.sightings
    this.#requestAtMs = fromMs
    const { self, persisted, decisions, profile } = options
    const mayStartOver = !decisions.wasFullMember && !decisions.lastMembers.some(({ hasLog }) => hasLog) && !isDeaf
    const log = (persisted?.index ?? 0) > 0 ? 'messages' : this.#hasEstablishedLog ? 'views' : 'nothing'
    if (profile.role === 'witness' && self.hasLog && profile.servers !== undefined)
      this.#witnessFounding = new WitnessFounding(self.incarnation, profile.servers)
    const mayFound = profile.role === undefined || this.#witnessFounding !== undefined
    this.#searcher = { past, fromMs, mayFound, log, mayStartOver }
    this.heirOf =
      wasExcluded && profile.role === undefined && options.exclusions.holdsState ? decisions.lastView : undefined
    // A blank log takes part in restarts too: it keeps its promises, and a later view may need it for a quorum.
    if (persisted?.last === undefined) return
    const send = (to: Endpoint | null, body: ControlBody) => this.#send(to, body)
    const persistVote: MembershipEffects['persistVote'] = (...args) => effects.persistVote(...args)
    this.#groupRestart = new GroupRestart({ ...options, persisted, send, persistVote }, nowMs)
    // Otherwise this member could restart the lineage that it has just ended, before the other one admits it.
    if (past === 'given up' || (wasExcluded && this.hasBlankLog)) this.#seen.note('quorum', nowMs)
  }

  /** When the search began. */
  get fromMs(): number {
    return this.#searcher.fromMs
  }

  get invitation(): Sighting | undefined {
    return this.#seen.last('accepted invitation')
  }

  /** Whether this member's log has views, but counts as empty. */
  get hasBlankLog(): boolean {
    const { persisted } = this.#options
    return (
      persisted?.last !== undefined &&
      isBlank({ view: persisted.last.view, index: persisted.index, vote: persisted.vote })
    )
  }

  /** Whether this member's log is that of an established group, even one without messages. */
  get #hasEstablishedLog(): boolean {
    return this.#options.persisted?.last !== undefined && !this.hasBlankLog
  }

  get deadlineMs(): number {
    return Math.min(this.#requestAtMs, this.#groupRestart?.deadlineMs ?? Number.POSITIVE_INFINITY)
  }

  /** Handles a frame from a server that is trying to restart the group from its log. */
  onRevive(revive: tutti.Revive.$Properties, from: Endpoint, nowMs: number): void {
    const returned = announcedLogOf(revive, from)
    if (returned === undefined || !isBlank(returned)) {
      this.#seen.note('better founder', nowMs)
      if (returned !== undefined && this.#groupRestart === undefined) this.#restartingLogs.add(returned, nowMs)
    }
    if (!this.#options.disk.isHung) this.#groupRestart?.onRevive(revive, from, nowMs)
  }

  /** A lineage invites this member, which accepts unless it expects a view of another one. */
  onInvite({ nonce, lineage, padding }: tutti.Invite.$Properties, from: Endpoint, nowMs: number): void {
    const { disk, exclusions } = this.#options
    const into = toHex(lineage ?? new Uint8Array())
    const rejoinAtMs = this.#searcher.past === 'excluded' && into !== this.#lineage ? exclusions.rejoinAtMs : undefined
    const isHeir = this.heirOf !== undefined && into !== this.#lineage
    const invited = { into, rejoinAtMs, isHeir, hasDiskFailed: disk.hasFailed, deafUntilMs: this.#deafUntilMs }
    this.#seen.note('invitation', nowMs)
    if (choose(JOINING, invited, this.#seen, nowMs).act === 'wait') return
    this.#seen.note('accepted invitation', nowMs, { lineage: into })
    this.#seen.note('better founder', nowMs)
    if (this.#origin !== undefined) this.#groupRestart?.onInvite(into, nowMs)
    this.#seen.note('coordinator', nowMs, { from })
    const { address, port } = from
    const willing = this.#options.hasPeers
      ? { nonce, padding: padding?.subarray(address.length + ENDPOINT_FIELDS_BYTES), address, port }
      : { nonce, padding }
    this.#send(from, { willing })
  }

  /** Handles the answer that the group cannot admit this member yet. */
  onWait(wait: tutti.Wait.$Properties, from: Endpoint, nowMs: number): void {
    if (!this.#isForThisIncarnation(wait)) return
    if (wait.reason === REACHED) return this.#onReached(from, wait.members?.[0])
    this.#seen.note('wait', nowMs, { wait })
    this.#seen.note('better founder', nowMs)
  }

  /** @param sender  its name, which finds it if it has moved; 0.4 sends none */
  #onReached(from: Endpoint, sender: string | undefined): void {
    const before = this.#unreached
    this.#unreached = before.filter(({ endpoint, name }) => !isSame(endpoint, from) && name !== sender)
    if (this.#unreached.length < before.length) this.#requestToJoin(null)
  }

  /**
   * Handles a refusal, and returns whether it is final. Any process can send one, so a former member accepts it only
   * from a member of its last view.
   */
  onRefuse(refuse: tutti.Refuse.$Properties, from: Endpoint, nowMs: number): boolean {
    if (!this.#isForThisIncarnation(refuse)) return false
    // Members without logs may have started first. Only a beacon shows whether this member has to fit their group.
    const coordinator = this.#seen.last('coordinator')?.from
    const isHeeded = coordinator !== undefined && isSame(coordinator, from)
    if (refuse.code === 'ERR_TUTTI_OPTION' && !isHeeded && (this.#hasEstablishedLog || this.#origin !== undefined))
      return false
    this.#seen.note('refusal', nowMs)
    return this.#lineage === null || this.#options.decisions.lastMembers.some(({ endpoint }) => isSame(endpoint, from))
  }

  /** Whether an answer to a request to join is for this incarnation. */
  #isForThisIncarnation({ incarnation }: { readonly incarnation?: Uint8Array | null }): boolean {
    return toHex(incarnation ?? new Uint8Array()) === this.#options.self.incarnation
  }

  /**
   * A frame of an established group arrived. Only a beacon shows whether the group continues the messages in this
   * member's log.
   */
  onGroupFrame(nowMs: number): void {
    if (this.#origin === undefined && !this.#seen.has('group without logs', nowMs)) this.#onGroupFound(true, nowMs)
  }

  #onGroupFound(canDecide: boolean, nowMs: number): void {
    this.#seen.note('better founder', nowMs)
    if (canDecide) this.#seen.note('quorum', nowMs)
    const isNews = !this.#seen.has('group', nowMs)
    this.#seen.note('group', nowMs)
    if (!isNews) return
    this.#intervalMs = JOIN_MS_MIN
    this.#requestAtMs = Math.max(nowMs, this.#searcher.fromMs)
  }

  /**
   * The coordinator of a group has sent a beacon. Its members may be missing from this member's peers, so the request
   * goes to its endpoint.
   */
  onBeacon(beacon: tutti.Hail.$Properties, from: Endpoint, nowMs: number): void {
    const { lineage, origin, canDecide, forks, substance } = beacon
    // Members without logs that still wait for their group join this one's as soon as it has restarted.
    if (this.#hasEstablishedLog && forks === PROVISIONAL_FORKS && !substance?.logged)
      return this.#seen.note('group without logs', nowMs)
    const theirs = toHex((origin?.length ? origin : lineage) ?? new Uint8Array())
    if (this.#origin !== undefined && this.#origin !== theirs) return
    if (canDecide && lineage && toHex(lineage) === this.#lineage) this.#seen.note('own quorum', nowMs)
    if (this.heirOf !== undefined && lineage?.length === LINEAGE_BYTES) {
      const isYielding = yieldsToHeir(claimIn(beacon), this.heirOf, this.#options)
      this.#seen.note(isYielding ? 'yielding group' : 'prevailing group', nowMs, { lineage: toHex(lineage) })
    }
    this.#onGroupFound(canDecide === true, nowMs)
    this.#seen.note('coordinator', nowMs, { from })
    if (nowMs >= this.#searcher.fromMs) this.#requestToJoin(from)
  }

  /** A member of a group has sent its status. It may be the only one that has this process among its peers. */
  onStatus(from: Endpoint, nowMs: number): void {
    if (!this.#options.hasPeers || nowMs < Math.max(this.#searcher.fromMs, this.#statusAnsweredAtMs + JOIN_MS_MAX))
      return
    this.#statusAnsweredAtMs = nowMs
    this.#requestToJoin(from)
  }

  /** A process of this group's name uses another version of the protocol: this member would found a second group. */
  onOtherVersion(version: number, from: Endpoint): void {
    // Any process can send such a packet, so it ends only a `join`.
    if (this.#lineage !== null) return
    const advice = 'Run the same release of tutti at all members, or join a group with another name'
    const problem = `${textOf(from)} uses version ${version} of the protocol, but this release uses version ${VERSION}`
    this.conflict = `${problem}. ${advice}`
  }

  /** Another process requests to join. */
  onJoin(incarnation: string, join: tutti.Join.$Properties, nowMs: number): void {
    const { lineage, origin } = join
    this.#witnessFounding?.onJoin(incarnation, join, nowMs)
    if (incarnation !== this.#options.self.incarnation) this.#joinerAtMs.set(incarnation, nowMs)
    if (this.heirOf !== undefined && isBetterHeir(incarnation, join, this.#options.self.incarnation, this.heirOf))
      this.#seen.note('better heir', nowMs)
    // A joiner that knows a lineage founds a group late or never, so this member must not wait for it.
    if (lineage?.length) {
      if (lineage.length === LINEAGE_BYTES && !origin?.length) this.#formerMemberAtMs.set(incarnation, nowMs)
      return
    }
    // Replicated states need no founding yet, because the newcomer waits for its `formerMembers`.
    const isThreat = this.heirOf !== undefined && this.#options.self.state !== 'none'
    if (isThreat) this.#seen.note('newcomer', nowMs)
    // A group that was heard a moment ago may have stopped since, and left this member with the last copy of its state.
    if (this.#options.exclusions.holdsState || (this.#lineage !== null && !this.#seen.has('group', nowMs)))
      this.#requestAtMs = Math.min(this.#requestAtMs, Math.max(this.#searcher.fromMs, nowMs + REMINDER_MS))
    if (incarnation >= this.#options.self.incarnation) return
    this.#seen.note('better founder', nowMs)
    if (this.#crowd.size < CROWD) this.#crowd.add(incarnation)
  }

  /** The number of other joiners that receive the same beacons. With `peers`, each one gets a datagram of its own. */
  otherJoiners(nowMs: number): number {
    return this.#options.hasPeers ? 0 : [...this.#joinerAtMs.values()].filter(atMs => nowMs - atMs < JOINER_MS).length
  }

  /** Incarnations of the joiners that have been in a group, and so may hold replicated states that a founder lacks. */
  formerMembers(nowMs: number): string[] {
    return [...this.#formerMemberAtMs]
      .filter(([, atMs]) => nowMs - atMs < JOINER_MS)
      .map(([incarnation]) => incarnation)
  }

  /** Whether this member may install a decided view. A lineage that has not invited it may be one that it has left. */
  isAdmittedTo(next: AgreedView | null): next is AgreedView {
    if (next === null || this.#groupRestart?.forbids(next)) return false
    if (next.lineage !== this.invitation?.lineage && !this.#groupRestart?.hasPromised(next)) return false
    return next.members.some(({ incarnation }) => incarnation === this.#options.self.incarnation)
  }

  /** Requests to join again if that is due. Returns whether to found a group now. */
  pollFounding(nowMs: number): boolean {
    this.revived = this.#groupRestart?.pollRestart(nowMs) ?? null
    if (this.revived !== null) return true
    if (nowMs < this.#requestAtMs) return false
    if (nowMs >= this.#requestAtMs + LISTEN_PAUSE_MS) this.#seen.note('own pause', nowMs)
    if (this.#options.disk.isDamaged) this.#seen.note('better founder', nowMs)
    const { act, untilMs } = choose(FOUNDING, this.#searcher, this.#seen, nowMs)
    if (act === 'found') this.#checkFounding()
    if (act === 'found' && (this.#witnessFounding?.pollFounding(nowMs) ?? true)) return true
    this.#requestAtMs = nowMs + this.#intervalMs * (0.5 + this.#options.random() / 2 ** 32)
    this.#intervalMs = Math.min(this.#intervalMs * 1.5, JOIN_MS_MAX)
    if (untilMs !== undefined) this.#requestAtMs = Math.min(this.#requestAtMs, untilMs)
    const coordinator = this.#seen.last('coordinator')?.from
    if (this.#crowd.size < CROWD) this.#requestToJoin(null)
    else if (coordinator !== undefined) this.#requestToJoin(coordinator)
    for (const { endpoint } of this.#unreached) this.#requestToJoin(endpoint)
    this.#crowd.clear()
    return false
  }

  #checkFounding(): void {
    const { past, log, mayStartOver } = this.#searcher
    invariant(log !== 'messages', 'a log with messages never founds a new group')
    const wasExcluded = past === 'excluded' && !mayStartOver
    invariant(!wasExcluded || this.heirOf !== undefined, 'an excluded member founds a group only as an heir')
  }

  /** Why this member's join has not completed. */
  joinBlocker(nowMs: number): JoinBlocker {
    const { disk, self } = this.#options
    if (disk.hasFailed) return { reason: 'log', members: [self.name] }
    const returned = this.#restartingLogs.present(nowMs)
    const members = this.#groupRestart?.missing(nowMs) ?? (returned.length > 0 ? missing(returned) : [])
    // A group that has answered earlier may have stopped since.
    const isAlone = !this.#seen.has('group', nowMs)
    if (isAlone && this.#groupRestart?.hasQuorum(nowMs)) {
      const awaited = this.#groupRestart.awaited(nowMs)
      return {
        reason: 'view-change',
        members: awaited,
        remedy: awaited.length > 0 ? RESTART_AWAITS_LOCKS : RESTART_UNDER_WAY,
      }
    }
    if (members.length > 0 && isAlone) return { reason: 'no-quorum', members }
    return joinBlockerOf(this.#seen, this.#searcher.fromMs, this.#deafUntilMs, nowMs)
  }

  /** The origin of the lineage to which this member's log belongs, or undefined. */
  get #origin(): string | undefined {
    return originIn(this.#options.persisted)
  }

  /** Sends nothing while the disk hangs: a restart would wait for this log, which cannot store a vote. */
  #send(to: Endpoint | null, body: ControlBody): void {
    if (!this.#options.disk.isHung) this.#effects.send(to, 0, 0, body)
  }

  #requestToJoin(to: Endpoint | null): void {
    if (this.#options.disk.hasFailed) return
    this.#send(to, joinRequest(this.#options, this.#lineage, this.#unreached, this.heirOf?.id))
  }
}
