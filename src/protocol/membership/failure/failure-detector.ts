import type { Topology } from '../../../wire/topology.js'

/** A time before every event, for a member from which nothing has been received. */
export const NEVER = -1

/** Silence of a member after which all others probe it. */
const PROBE_BY_ALL_MS = 300
/**
 * Silence after which a member probes its neighbour in the ring of members: its process may have crashed, and its host
 * reports that.
 */
const NEIGHBOUR_MS = 100
/** A deadline this close is recomputed if the neighbour has sent something, which saves a timer wake-up. */
const NEAR_MS = 20
/** Interval of probes, except that the second probe of a neighbour follows after NEIGHBOUR_MS. */
const PROBE_MS = 50
/** Interval of probes to a member that `verify` has singled out, until it is suspected. */
const VERIFY_PROBE_MS = 20
/** Longest silence after which a member is suspected, unless the group has set a longer one. */
const SILENCE_MS_MAX = 10_000
/**
 * Silence after which a member that has sent nothing since the view began is suspected. It may still be installing the
 * view.
 */
const NEWCOMER_MS = 1_500
/** How long a member's multicast can be missing, though it answers probes, before it is suspected. */
const PATH_MS = 3_000
/** Refused probes in a row after which a member is suspected. A single one may concern another process. */
const REFUSALS = 2
/** Packets that arrive this soon after a pause of this process may have waited in its sockets. */
const STALE_MS = 50
/** Shorter gaps between packets say nothing about how long a member can be silent. */
const GAP_MS_MIN = 50
/** How many of the next ranks a member watches, besides the core. */
const SUCCESSORS = 2
/** How long the core keeps watching a follower after a hint that it may have failed. */
const WATCH_MS = 1_000
/** Followers are many, so they probe the core only once a heartbeat is certainly missing, and at longer intervals. */
const PROBE_CORE_MS = 400
const PROBE_CORE_INTERVAL_MS = 100
const PROBE_SUSPECTED_CORE_MS = 250

/** Up to this many members need no spacing. Each further one adds SPACING_MS. */
const UNSPACED_MEMBERS = 8
const SPACING_MS = 10
const SPACING_MS_MAX = 1_000

/** The least interval of something that is done for each of that many members, or by each. It bounds the total rate. */
export const spacingMsOf = (members: number): number =>
  Math.min(SPACING_MS * Math.max(0, members - UNSPACED_MEMBERS), SPACING_MS_MAX)

/** What a sender needs of the failure detector in order to accuse a member. */
export type FailureTimeouts = Pick<FailureDetector, 'toleratedMs'>

/**
 * When this member last received something from each other one, by rank, or NEVER. `Contacts` in view keeps these
 * up to date.
 */
export interface SignsOfLife {
  /** Any packet. */
  readonly receivedAtMs: Float64Array
  /** A multicast packet. */
  readonly multicastAtMs: Float64Array
  /** When this member sent the last of its status messages that the other one has echoed. */
  readonly echoedAtMs: Float64Array
  /** The members that request the same packet again and again, though this one holds it. */
  readonly stuck: {
    members(nowMs: number): Iterable<number>
    sinceMs(rank: number, nowMs: number): number | undefined
  }
  /** Exists if idle clients send each other no heartbeats. */
  readonly clients: ClientSigns | undefined
}

export interface ClientSigns {
  /** The number of ranks before the clients. */
  readonly servers: number
  /** Whether this member is a client that gets the heartbeats of the other clients now. */
  readonly isActive: boolean
  /** Whether this member is a client, and that member is another one. */
  isFellow(rank: number): boolean
}

/** @param isRoutine  only a refusal matters, so the member need not answer */
export type SendProbe = (rank: number, isRoutine?: boolean) => void

/** The extra time allowed for a member's silence that began at `fromMs`. */
type ExtraTimeout = (rank: number, fromMs: number) => number

/** The time in which this member watches a member that sends it no heartbeats of its own accord. */
interface Watch {
  /** Silence counts from here at the earliest. */
  sinceMs: number
  untilMs: number
}

/**
 * Decides which members of a view seem to have failed, from the packets that one member receives.
 * docs/internals/failure-detection.md has the rules.
 *
 * The limit for silence is the mean of a member's silent times plus four times their deviation, which is the estimator
 * of RFC 6298. The idea to adapt the limit is from Hayashibara et al., "The phi accrual failure detector", 2004.
 *
 * Every member watches the core. A follower sends no heartbeats, so it is probed: always by the two members before it,
 * and by the core when there is a reason. Idle clients may send heartbeats only to the servers. A client then watches
 * its *fellows*, the other clients, only when there is a reason.
 *
 * Invariant: a suspicion ends with the first sign of life on the path that was silent.
 */
export class FailureDetector {
  deadlineMs: number
  readonly #self: number
  readonly #topology: Topology
  readonly #signs: SignsOfLife
  /** By rank: the followers and fellows that this member watches. */
  readonly #watches = new Map<number, Watch>()
  /** The number of ranks in the ring of neighbours. Idle clients are outside it: the servers share them. */
  readonly #ringSize: number
  readonly #installedAtMs: number
  /** By rank: the last sign of life that has been evaluated. */
  readonly #seenAtMs: Float64Array
  /** By rank: when the member last answered a probe. */
  readonly #answeredAtMs: Float64Array
  readonly #probeAtMs: Float64Array
  readonly #gapMs: Float64Array
  readonly #deviationMs: Float64Array
  readonly #refusals: Uint8Array
  readonly #isVerifying: boolean[]
  /** By rank: from when an accusation causes another probe. */
  readonly #recheckAtMs: Float64Array
  /** The least interval of the probes to one member, given how many are unresponsive. */
  #spacingMs = 0
  /** Silence counts from here: the start of the view, or the last pause of this process. */
  #sinceMs: number
  /** Signs of life after this time are new: they have not waited in the sockets during a pause. */
  #freshFromMs = NEVER
  readonly #suspects = new Set<number>()
  readonly #silenceMsMin: number
  readonly #patienceMs: ExtraTimeout
  /** By rank: when the suspicion began, if the member's host refused its port; NEVER if it began for another reason. */
  readonly refusedAtMs: Float64Array
  /** When this member last cleared another one of suspicion. */
  clearedAtMs = Number.NEGATIVE_INFINITY
  /** When this host last resumed after a suspension. */
  resumedAtMs = Number.NEGATIVE_INFINITY

  /** @param self  this member's rank  @param silenceMsMin  the shortest silence after which a member is suspected */
  constructor(
    self: number,
    topology: Topology,
    signs: SignsOfLife,
    nowMs: number,
    silenceMsMin: number,
    patienceMs: ExtraTimeout,
  ) {
    this.#patienceMs = patienceMs
    const { size } = topology
    this.#topology = topology
    this.#installedAtMs = nowMs
    this.#silenceMsMin = silenceMsMin
    this.refusedAtMs = new Float64Array(size).fill(NEVER)
    this.#self = self
    this.#signs = signs
    this.#ringSize = signs.clients?.servers ?? size
    this.#seenAtMs = signs.receivedAtMs.slice()
    this.#answeredAtMs = signs.receivedAtMs.slice()
    this.#sinceMs = nowMs
    this.#probeAtMs = new Float64Array(size).fill(nowMs)
    this.#recheckAtMs = this.#probeAtMs.slice()
    this.#gapMs = new Float64Array(size)
    this.#deviationMs = new Float64Array(size)
    this.#refusals = new Uint8Array(size)
    this.#isVerifying = new Array(size).fill(false)
    this.deadlineMs = size === 1 ? Number.POSITIVE_INFINITY : nowMs + NEIGHBOUR_MS
    for (let rank = self + 1; rank <= self + SUCCESSORS && rank < size; rank++) {
      if (topology.isFollower(rank)) this.#watches.set(rank, { sinceMs: nowMs, untilMs: Number.POSITIVE_INFINITY })
    }
  }

  /** Ranks of the members that this one suspects. */
  get suspects(): ReadonlySet<number> {
    return this.#suspects
  }

  /** Whether this member receives no multicast, although others answer its probes. */
  isDeaf(nowMs: number): boolean {
    const { receivedAtMs, multicastAtMs } = this.#signs
    const others = [...Array(this.#topology.coreSize).keys()].filter(rank => rank !== this.#self)
    const isSilent = (rank: number) => nowMs - Math.max(multicastAtMs[rank], this.#sinceMs) >= PATH_MS
    const isAlive = (rank: number) => nowMs - Math.max(receivedAtMs[rank], this.#answeredAtMs[rank]) < PATH_MS
    return others.every(isSilent) && others.some(isAlive)
  }

  /** Whether the member has been heard since this process last paused, not counting packets buffered meanwhile. */
  isHeardSincePause(rank: number): boolean {
    return rank === this.#self || this.heardAtMs(rank) > this.#freshFromMs
  }

  /** When the member's last packet or answer to a probe arrived, or NEVER. */
  heardAtMs(rank: number): number {
    return Math.max(this.#signs.receivedAtMs[rank], this.#answeredAtMs[rank])
  }

  /** How long a stall of that member, from `fromMs` on, must not cost it its place in the view. */
  toleratedMs(rank: number, fromMs: number): number {
    return this.#silenceMsMin + this.#patienceMs(rank, fromMs)
  }

  /** The member has missed a heartbeat, or its host has refused a probe. */
  isUnresponsive(rank: number, nowMs: number): boolean {
    return this.#refusals[rank] > 0 || nowMs - this.silentFromMs(rank) >= PROBE_BY_ALL_MS
  }

  /** The member's host reports that its process is gone. */
  isDead(rank: number): boolean {
    return this.#refusals[rank] >= REFUSALS
  }

  /**
   * Probes the member at once, because another process suspects it or claims its name, or this member suspects a third
   * one.
   */
  verify(rank: number, nowMs: number): void {
    if (this.#topology.isFollower(this.#self)) return
    this.watch(rank, nowMs)
    if (rank === this.#self || this.#isVerifying[rank] || this.#suspects.has(rank)) return
    this.#isVerifying[rank] = true
    this.#probeAtMs[rank] = nowMs
    this.deadlineMs = nowMs
  }

  /**
   * Called when another member suspects `rank`. A follower has then been silent for a while, so half the timeout is
   * enough to confirm the suspicion.
   */
  onAccused(rank: number, nowMs: number): void {
    if (this.#topology.isFollower(rank)) this.watch(rank, nowMs, nowMs - this.#silenceMsMin / 2)
    // Every member may repeat the same accusation.
    if (nowMs < this.#recheckAtMs[rank]) return
    this.#recheckAtMs[rank] = nowMs + spacingMsOf(this.#topology.coreSize)
    this.verify(rank, nowMs)
  }

  /**
   * Watches a follower or a fellow for some time, if this member belongs to the core.
   * @param sinceMs  from when its silence counts
   */
  watch(rank: number, nowMs: number, sinceMs = nowMs): void {
    if (this.#isAlwaysWatched(rank) || this.#topology.isFollower(this.#self)) return
    const watch = this.#watches.get(rank)
    const untilMs = nowMs + this.#silenceMsMin + WATCH_MS
    if (watch !== undefined) watch.untilMs = Math.max(watch.untilMs, untilMs)
    else {
      this.#watches.set(rank, { sinceMs, untilMs })
      this.deadlineMs = nowMs
    }
  }

  /** Whether the member sends heartbeats to this one at all times. */
  #isAlwaysWatched(rank: number): boolean {
    return !this.#topology.isFollower(rank) && !this.#signs.clients?.isFellow(rank)
  }

  /** The member has answered a probe, and is in this view. */
  onProbeAnswered(rank: number, nowMs: number): void {
    this.#answeredAtMs[rank] = nowMs
    this.#refusals[rank] = 0
    this.#isVerifying[rank] = false
  }

  /** No process listens at the member's endpoint, or another one does. */
  onPortClosed(rank: number, nowMs: number): void {
    // A suspected member is probed at the usual interval. A new probe after each refusal would be a storm.
    if (rank === this.#self || this.#refusals[rank] >= REFUSALS) return
    this.watch(rank, nowMs)
    this.#refusals[rank]++
    this.#isVerifying[rank] = true
    this.#probeAtMs[rank] = nowMs
    this.deadlineMs = nowMs
  }

  /** Restarts the timeouts after a pause of this process. Existing suspicions remain. */
  onPause(nowMs: number): void {
    this.#sinceMs = nowMs
    this.#freshFromMs = nowMs + STALE_MS
    this.deadlineMs = nowMs
  }

  /** Evaluates the signs of life, and probes silent members with `probe`. Returns whether the suspects have changed. */
  updateSuspects(nowMs: number, probe: SendProbe): boolean {
    if (!this.isDue(nowMs)) return false
    this.deadlineMs = Number.POSITIVE_INFINITY
    let hasChanged = false
    let unresponsive = 0
    for (let rank = 0; rank < this.#topology.coreSize; rank++) {
      const isWatched = this.#isAlwaysWatched(rank) || this.#watches.has(rank)
      if (rank !== this.#self && isWatched && this.isUnresponsive(rank, nowMs)) unresponsive++
    }
    this.#spacingMs = spacingMsOf(unresponsive)
    const neighbour = this.#neighbour
    for (let rank = 0; rank < this.#topology.coreSize; rank++) {
      if (rank !== this.#self && this.#isAlwaysWatched(rank) && this.#check(rank, neighbour, nowMs, probe))
        hasChanged = true
    }
    const { clients } = this.#signs
    if (!this.#topology.hasFollowers && clients === undefined) return hasChanged
    // An active client waits for its fellows. And once the servers are gone, nobody else would notice their failures.
    const watchesFellows = clients !== undefined && (clients.isActive || this.#suspects.size > 0)
    if (watchesFellows) this.#watchFellows(clients, nowMs)
    for (const rank of this.#signs.stuck.members(nowMs)) this.watch(rank, nowMs)
    for (const [rank, { untilMs }] of this.#watches) {
      if (nowMs >= untilMs && !watchesFellows && !this.#suspects.has(rank)) this.#watches.delete(rank)
      else if (this.#check(rank, neighbour, nowMs, probe)) hasChanged = true
    }
    return hasChanged
  }

  #watchFellows(clients: ClientSigns, nowMs: number): void {
    for (let rank = clients.servers; rank < this.#topology.size; rank++) {
      if (clients.isFellow(rank) && !this.#watches.has(rank))
        this.#watches.set(rank, { sinceMs: nowMs, untilMs: nowMs })
    }
  }

  /** Whether the deadline has come, or is about to come for the probe of a neighbour that has sent something since. */
  isDue(nowMs: number): boolean {
    const leftMs = this.deadlineMs - nowMs
    if (leftMs <= 0) return true
    if (leftMs > NEAR_MS || this.#suspects.size > 0 || this.#topology.hasFollowers) return false
    for (let rank = this.#neighbour; rank < this.#topology.size; rank += this.#ringSize)
      if (this.#signs.receivedAtMs[rank] !== this.#seenAtMs[rank]) return true
    return false
  }

  /** Suspects, clears or probes one member. Returns whether the suspects have changed. */
  #check(rank: number, neighbour: number, nowMs: number, probe: SendProbe): boolean {
    this.#updateGapEstimate(rank)
    const wasSuspected = this.#suspects.has(rank)
    const silentFromMs = this.silentFromMs(rank)
    const untilMs =
      this.#patienceMs(rank, silentFromMs) +
      Math.min(
        this.#silentUntilMs(rank, silentFromMs),
        Math.max(this.#pathOpenAtMs(rank, nowMs), this.#countedFromMs(rank)) + Math.max(PATH_MS, this.#silenceMsMin),
      )
    if (nowMs >= untilMs || this.#refusals[rank] >= REFUSALS) {
      if (!wasSuspected) this.refusedAtMs[rank] = nowMs >= untilMs ? NEVER : nowMs
      this.#suspects.add(rank)
    } else if (this.#suspects.delete(rank)) this.clearedAtMs = nowMs
    this.#probe(rank, rank % this.#ringSize === neighbour, nowMs - silentFromMs, nowMs, probe)
    if (!this.#suspects.has(rank)) this.deadlineMs = Math.min(this.deadlineMs, untilMs)
    // A sign of life must end the suspicion promptly, however far apart the probes are.
    else if (!this.#topology.isFollower(this.#self)) this.deadlineMs = Math.min(this.deadlineMs, nowMs + PROBE_MS)
    return this.#suspects.has(rank) !== wasSuspected
  }

  /**
   * When multicast last worked between `rank` and this member. A follower or a fellow may send none, so its NACKs
   * are used instead.
   */
  #pathOpenAtMs(rank: number, nowMs: number): number {
    if (this.#isAlwaysWatched(rank)) return this.#signs.multicastAtMs[rank]
    return this.#signs.stuck.sinceMs(rank, nowMs) ?? nowMs
  }

  /** Updates the usual silence of a member if it has sent something since the last call. */
  #updateGapEstimate(rank: number): void {
    const receivedAtMs = this.#signs.receivedAtMs[rank]
    if (receivedAtMs === this.#seenAtMs[rank]) return
    const silenceMs = receivedAtMs - Math.max(this.#seenAtMs[rank], this.#watchedFromMs(rank))
    // A longer silence was an outage. Counted in full, it would hide the next failure for as long.
    const gapMs = Math.min(silenceMs, this.#limitMs(rank))
    this.#seenAtMs[rank] = receivedAtMs
    this.#refusals[rank] = 0
    this.#isVerifying[rank] = false
    if (gapMs < GAP_MS_MIN) return
    this.#deviationMs[rank] += (Math.abs(gapMs - this.#gapMs[rank]) - this.#deviationMs[rank]) / 4
    this.#gapMs[rank] += (gapMs - this.#gapMs[rank]) / 8
  }

  /** When the member's current silence began, as far as it counts. */
  silentFromMs(rank: number): number {
    return Math.max(this.#signs.receivedAtMs[rank], this.#answeredAtMs[rank], this.#countedFromMs(rank))
  }

  /**
   * The time from which silence counts. For a suspected member it is NEVER, so that only a sign of life ends the
   * suspicion.
   */
  #countedFromMs(rank: number): number {
    return this.#suspects.has(rank) ? NEVER : this.#watchedFromMs(rank)
  }

  #watchedFromMs(rank: number): number {
    return Math.max(this.#sinceMs, this.#watches.get(rank)?.sinceMs ?? NEVER)
  }

  /** When a silence that began at `fromMs` is too long. */
  #silentUntilMs(rank: number, fromMs: number): number {
    if (!this.#topology.isFollower(rank)) return fromMs + this.#limitMs(rank)
    // The gaps between a follower's packets depend on its traffic, and say nothing about its health.
    const isNewcomer = this.#signs.receivedAtMs[rank] === NEVER && this.#answeredAtMs[rank] === NEVER
    return Math.max(fromMs + this.#silenceMsMin, isNewcomer ? this.#installedAtMs + NEWCOMER_MS : NEVER)
  }

  #limitMs(rank: number): number {
    if (this.#signs.receivedAtMs[rank] === NEVER) return Math.max(NEWCOMER_MS, this.#silenceMsMin)
    const usualMs = this.#gapMs[rank] + 4 * this.#deviationMs[rank]
    return Math.max(this.#silenceMsMin, Math.min(usualMs, SILENCE_MS_MAX))
  }

  #probe(rank: number, isNeighbour: boolean, silenceMs: number, nowMs: number, probe: SendProbe): void {
    const isVerifying = this.#isVerifying[rank]
    const isSuspected = this.#suspects.has(rank)
    const isOneOfMany = this.#topology.isFollower(this.#self) && !this.#topology.isFollower(rank) && !isNeighbour
    const afterMs = isVerifying ? 0 : isNeighbour ? NEIGHBOUR_MS : isOneOfMany ? PROBE_CORE_MS : PROBE_BY_ALL_MS
    const dueMs = Math.max(this.silentFromMs(rank) + afterMs, this.#probeAtMs[rank])
    if (silenceMs < afterMs || nowMs < this.#probeAtMs[rank]) {
      this.deadlineMs = Math.min(this.deadlineMs, dueMs)
      return
    }
    const isFirst = !isSuspected && silenceMs < 2 * NEIGHBOUR_MS
    probe(rank, isFirst && !isVerifying && this.#signs.clients !== undefined)
    if (isOneOfMany) this.#probeAtMs[rank] = nowMs + (isSuspected ? PROBE_SUSPECTED_CORE_MS : PROBE_CORE_INTERVAL_MS)
    else if (isVerifying && !isSuspected) this.#probeAtMs[rank] = nowMs + VERIFY_PROBE_MS
    // The first probe of a neighbour is routine and a sign of life usually follows, so the next timer can be late.
    else this.#probeAtMs[rank] = nowMs + (isFirst ? NEIGHBOUR_MS : PROBE_MS)
    this.#probeAtMs[rank] = Math.max(this.#probeAtMs[rank], nowMs + this.#spacingMs)
    this.deadlineMs = Math.min(this.deadlineMs, this.#probeAtMs[rank])
  }

  /** The next member in the ring that is not suspected. Outside the ring, it is a rank that nobody has. */
  get #neighbour(): number {
    const size = this.#ringSize
    if (this.#self >= size) return this.#topology.size
    for (let step = 1; step < size; step++) {
      const rank = (this.#self + step) % size
      if (!this.#suspects.has(rank)) return rank
    }
    return this.#self
  }
}
