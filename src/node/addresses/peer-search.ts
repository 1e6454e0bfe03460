import type { NetworkHandler, PeerContact } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { isSame } from '../../wire/endpoints.js'
import { groupTagOf, HEADER_BYTES, readU16, writeU16 } from '../../wire/header.js'
import { LeakyBucket } from '../network/silent-hosts.js'
import { hostOf, isLoopback } from './interfaces.js'
import { portRange } from './port-range.js'

/** An envelope is this number, the listed port, and a packet. */
const ENVELOPE_MAGIC = 0x7470
const ENVELOPE_BYTES = 4
/** How long a joiner waits for the listed port of another host before it tries the following ones. */
const GRACE_MS = 80
/** How long an endpoint counts as alive after its last packet. */
export const HEARD_MS = 3_000
/** A client without a view may have a listed port. So a member that stays alone looks behind it this often. */
const BEHIND_MS = 1_000
const SEARCHES_PER_SECOND_MAX = 16
/** Between two full searches, an observer asks only the endpoints that have answered. */
const OBSERVER_SEARCH_MS = 10_000

/** Whom the port must find: any member, which introduces the others; every member; or every member, for a survey. */
export type SearchGoal = 'any' | 'every' | 'survey'

interface Candidate extends Endpoint {
  heardAtMs: number
}

/**
 * Finds members that could not take the port under which `peers` lists their host. Packets that belong to no view, such
 * as join requests and beacons, also go to the rest of the port range.
 *
 * These copies travel in an envelope that names the listed port, so that two deployments on adjacent ports stay apart.
 *
 * Other hosts that have a known member get no copies. A host limits its rate of ICMP "port unreachable", and the
 * failure detector needs those answers.
 */
export class PeerSearch {
  /** The member has no view, or is the only one in it. */
  isAlone = true
  readonly #own: Endpoint
  readonly #listedPort: number
  readonly #goal: SearchGoal
  /** For each peer: its endpoint, followed by the rest of its range. */
  #ranges: Candidate[][] = []
  #candidates = new Map<string, Candidate>()
  #members: readonly Endpoint[] = []
  #groupTag: number | undefined
  #startMs: number | undefined
  #periodEndMs = 0
  #searches = 0
  #behindAtMs: number | undefined
  /** For the copies to other hosts, which may be switched off. They take turns, beginning with `#turn`. */
  readonly #bucket = new LeakyBucket()
  #turn = 0

  /** @param listedPort  the port that this member has asked for */
  constructor(own: Endpoint, listedPort: number, goal: SearchGoal) {
    this.#own = own
    this.#listedPort = listedPort
    this.#goal = goal
  }

  update(peers: readonly Endpoint[], members: readonly Endpoint[]): void {
    const before = this.#candidates
    this.#candidates = new Map()
    this.#members = members
    if (!this.isAlone) this.#behindAtMs = undefined
    this.#ranges = peers.map(({ address, port: first }) =>
      portRange(first).map(port => {
        const key = keyOf({ address, port })
        const known = this.#candidates.get(key) ?? before.get(key)
        const candidate = known ?? { address, port, heardAtMs: Number.NEGATIVE_INFINITY }
        this.#candidates.set(key, candidate)
        return candidate
      }),
    )
  }

  /** The peers other than this member. One has answered if any port of its range has. */
  contacts(nowMs: number): PeerContact[] {
    const hasAnswered = (each: Candidate): boolean => this.#isMember(each) || nowMs - each.heardAtMs < HEARD_MS
    const others = this.#ranges.filter(range => !range.some(each => isSame(each, this.#own)))
    const unique = new Map(others.map(range => [keyOf(range[0]), range]))
    return [...unique.values()].map(range => ({
      endpoint: { address: range[0].address, port: range[0].port },
      hasAnswered: range.some(hasAnswered),
    }))
  }

  /** Sends the further copies of a multicast packet, if it needs any. */
  search(packet: Uint8Array, nowMs: number, send: (to: Endpoint, envelope: Uint8Array) => void): void {
    this.#groupTag = groupTagOf(packet, 0)
    this.#startMs ??= nowMs
    const isSurvey = this.#goal === 'survey'
    if (nowMs >= this.#periodEndMs) {
      this.#periodEndMs = nowMs + (isSurvey ? OBSERVER_SEARCH_MS : 1_000)
      this.#searches = 0
    }
    if (++this.#searches > SEARCHES_PER_SECOND_MAX && !isSurvey) return
    const envelope = new Uint8Array(ENVELOPE_BYTES + packet.length)
    writeU16(envelope, 0, ENVELOPE_MAGIC)
    envelope.set(packet, ENVELOPE_BYTES)
    const first = this.#turn
    const looksBehind = this.#pollLookBehind(nowMs)
    const isHeard = ({ heardAtMs }: Candidate): boolean => this.isAlone && nowMs - heardAtMs < HEARD_MS
    for (let i = 0; i < this.#ranges.length; i++) {
      const turn = (first + i) % this.#ranges.length
      const [peer, ...rest] = this.#ranges[turn]
      const isWhole =
        isSurvey ||
        (looksBehind && isHeard(peer)) ||
        (this.#isSought(peer, nowMs) && this.#admit(turn, envelope.length, nowMs))
      writeU16(envelope, 2, peer.port)
      for (const to of isWhole ? rest : rest.filter(isHeard)) {
        if (isSurvey && this.#searches > 1 && nowMs - to.heardAtMs > OBSERVER_SEARCH_MS) continue
        if (!isSame(to, this.#own) && !this.#isMember(to)) send(to, envelope)
      }
    }
  }

  /** Returns the datagram without its envelope, or undefined if it is meant for a member with another `port`. */
  receive(datagram: Uint8Array, from: Endpoint, now: () => number, handler?: NetworkHandler): Uint8Array | undefined {
    const isEnvelope = datagram.length >= ENVELOPE_BYTES + HEADER_BYTES && readU16(datagram, 0) === ENVELOPE_MAGIC
    if (isEnvelope && readU16(datagram, 2) !== this.#listedPort) return undefined
    const packets = isEnvelope ? datagram.subarray(ENVELOPE_BYTES) : datagram
    if (this.isAlone && groupTagOf(packets, 0) === this.#groupTag) {
      const candidate = this.#candidates.get(keyOf(from))
      if (candidate !== undefined && handler?.isAuthentic?.(packets) !== false) candidate.heardAtMs = now()
    }
    return packets
  }

  #pollLookBehind(nowMs: number): boolean {
    if (!this.isAlone) return false
    this.#behindAtMs ??= nowMs + BEHIND_MS
    if (nowMs < this.#behindAtMs) return false
    this.#behindAtMs = nowMs + BEHIND_MS
    return true
  }

  /** Whether the bucket admits copies to the whole of that range. */
  #admit(turn: number, bytes: number, nowMs: number): boolean {
    const [{ address }, ...rest] = this.#ranges[turn]
    if (hostOf(address) === hostOf(this.#own.address) || isLoopback(address)) return true
    if (!this.#bucket.admit(rest.length, bytes, nowMs)) return false
    this.#turn = turn + 1
    return true
  }

  #isSought(peer: Candidate, nowMs: number): boolean {
    if (this.#goal === 'every' && this.#own.port !== this.#listedPort) return true
    const isOnHost = ({ address }: Endpoint): boolean => hostOf(address) === hostOf(peer.address)
    if (isOnHost(this.#own)) return this.isAlone || !(this.#isMember(peer) || isSame(peer, this.#own))
    if (!this.isAlone) return !this.#members.some(isOnHost)
    return nowMs - this.#startMs! >= GRACE_MS && nowMs - peer.heardAtMs >= HEARD_MS
  }

  #isMember(endpoint: Endpoint): boolean {
    return this.#members.some(member => isSame(member, endpoint))
  }
}

const keyOf = ({ address, port }: Endpoint): string => `${hostOf(address)} ${port}`
