import { healthOf } from '../../base/health.js'
import type { Health, MemberCondition, MemberHealth } from '../../base/types.js'
import type { EngineEvent } from '../contract/events.js'
import { type Peers, SILENCE_MS } from './peers.js'
import type { Roster } from './roster.js'

/** A member is behind if it lacks a batch that the group decided this long ago. */
const BEHIND_MS = 2_000
/** A group that tolerates no further fault for this long is not merely restarting a member. */
const DEGRADED_MS = 10_000

/** What this member knows at first hand. */
export interface OwnState {
  readonly height: number
  readonly isVoter: boolean
  readonly isStalled: boolean
  readonly primary: number
  readonly convicted: readonly number[]
}

/** Judges the members by their statuses, and reports changes. */
export class HealthMonitor {
  #roster: Roster
  #peers: Peers
  readonly #startedMs: number
  /** The group's heights of the last BEHIND_MS, oldest first. */
  readonly #heights: { readonly atMs: number; readonly height: number }[] = []
  #dueHeight = 0
  /** The faults of the last event. */
  #reported = '[]'
  /** When to warn. Undefined while the group tolerates a further fault. */
  #degradedAtMs: number | undefined

  constructor(roster: Roster, peers: Peers, nowMs: number) {
    this.#roster = roster
    this.#peers = peers
    this.#startedMs = nowMs
  }

  /** A new epoch has begun. */
  enter(roster: Roster, peers: Peers): void {
    this.#roster = roster
    this.#peers = peers
    this.#reported = ''
  }

  read(own: OwnState, nowMs: number): Health {
    const { names } = this.#roster
    const members = names.map((name, rank): MemberHealth => {
      const peer = this.#peers.ofRank(rank)
      const state = peer === undefined ? own : peer.status && { ...peer.status, height: peer.height }
      const condition = state === undefined || peer?.isSilent(nowMs) ? 'down' : this.#conditionOf(state)
      const height = state === undefined || peer?.mismatch !== undefined ? null : Math.max(0, state.height - 1)
      return { name, condition, isConvicted: own.convicted.includes(rank), height }
    })
    return healthOf(members, names[own.primary])
  }

  /** Called with each status of this member. Returns the events that are due. */
  look(own: OwnState, hasJoined: boolean, nowMs: number): EngineEvent[] {
    this.#noteHeight(own.height, nowMs)
    // A member that has just started has not heard everyone yet.
    if (!hasJoined || nowMs - this.#startedMs < SILENCE_MS) return []
    const health = this.read(own, nowMs)
    const events: EngineEvent[] = []
    const faulty = health.members.filter(({ condition, isConvicted }) => condition !== 'up' || isConvicted)
    const faults = JSON.stringify(faulty.map(({ name, condition, isConvicted }) => [name, condition, isConvicted]))
    if (faults !== this.#reported) events.push({ type: 'health', health })
    this.#reported = faults
    this.#degradedAtMs = health.faultsLeft > 0 ? undefined : (this.#degradedAtMs ?? nowMs + DEGRADED_MS)
    if (this.#degradedAtMs !== undefined && nowMs >= this.#degradedAtMs) {
      this.#degradedAtMs = Number.POSITIVE_INFINITY
      events.push({ type: 'degraded', health })
    }
    return events
  }

  #conditionOf({ isVoter, isStalled, height }: Pick<OwnState, 'isVoter' | 'isStalled' | 'height'>): MemberCondition {
    if (!isVoter) return 'joining'
    return isStalled || height < this.#dueHeight ? 'behind' : 'up'
  }

  /** One of k + 1 others is honest, so a liar cannot make the rest look behind. */
  #noteHeight(own: number, nowMs: number): void {
    const others = this.#peers.inReach(nowMs).map(({ height }) => height)
    const height = Math.max(own, others.sort((a, b) => b - a)[this.#roster.faultsMax] ?? 0)
    this.#heights.push({ atMs: nowMs, height })
    while (nowMs - this.#heights[0].atMs >= BEHIND_MS) this.#dueHeight = this.#heights.shift()!.height
  }
}
