// Rule B21 is defined in docs/internals/byzantine.md.

import { PURPOSE } from '../equivocation.js'
import { type ByzantineStatus, SIGNATURE_BYTES } from '../messages.js'
import type { Roster } from '../roster.js'

/**
 * The rules that this release knows. Members before 0.3.0 have level 0, those of 0.3 level 1, and up to 0.5 level 2.
 */
export const LEVEL = 3
/** From this level on, large snapshots are fetched. */
export const FETCHING_LEVEL = 1
/** From this level on, a joiner votes before it has a checkpoint. */
export const OPENING_LEVEL = 2
/** From this level on, snapshots keep shared references, and a state has one from its first change on. */
export const GRAPH_LEVEL = 3

/** The levels that change the content of checkpoints, and so must begin at the same place for all members. */
export type CertifiedLevel = typeof FETCHING_LEVEL | typeof GRAPH_LEVEL

type LevelSignatures = Pick<ByzantineStatus, 'levelSignature' | 'graphLevelSignature'>

/** Shortest time between two statuses with this member's signatures. */
const ANNOUNCE_MS = 200
const NO_BYTES = new Uint8Array(0)

const levelText = ({ digest }: Roster, level: number): string => `${PURPOSE} ${digest} level ${level}`

const isSigned = (roster: Roster, level: number, rank: number, signature: Uint8Array): boolean =>
  signature.length === SIGNATURE_BYTES &&
  roster.signatures.verify(roster.names[rank], levelText(roster, level), signature)

/** B21 */
export function certifiesLevel(roster: Roster, level: number, certificate: Uint8Array): boolean {
  const signatureOf = (rank: number): Uint8Array =>
    certificate.subarray(rank * SIGNATURE_BYTES, (rank + 1) * SIGNATURE_BYTES)
  return roster.names.every((_, rank) => isSigned(roster, level, rank, signatureOf(rank)))
}

/**
 * Collects each member's signed statement that it knows a certified level. All of them together are a certificate, and
 * the rules apply from its place in the total order. So no faulty member can start them beside an older honest one.
 */
export class Upgrade {
  /** Called within the engine's turn, when a certificate has become complete. */
  onCompleted: () => void = () => {}
  #announceAtMs = Number.NEGATIVE_INFINITY
  /** Without such a member, the certificate of the later level starts the earlier one too. */
  #hasHeardOlderMember = false
  #roster!: Roster
  #rank!: number
  /** By rank. */
  #signatures!: Record<CertifiedLevel, (Uint8Array | undefined)[]>

  /** Begins to collect the signatures of an epoch's members. */
  enter(roster: Roster, rank: number): void {
    const own = (level: number): (Uint8Array | undefined)[] =>
      roster.names.map((_, each) => (each === rank ? roster.signatures.sign(levelText(roster, level)) : undefined))
    this.#roster = roster
    this.#rank = rank
    this.#signatures = { [FETCHING_LEVEL]: own(FETCHING_LEVEL), [GRAPH_LEVEL]: own(GRAPH_LEVEL) }
  }

  /** The signatures by rank. Undefined while one is missing. */
  certificateOf(level: CertifiedLevel): Uint8Array | undefined {
    const signatures = this.#signatures[level]
    return signatures.every(each => each !== undefined) ? Buffer.concat(signatures) : undefined
  }

  /**
   * The signatures for the next status, which may be empty. A busy member sends up to a hundred statuses a second.
   * @param isStandingBy  a process of an older release may still run with this key
   */
  announce(isStandingBy: boolean, nowMs: number): LevelSignatures {
    if (isStandingBy || nowMs < this.#announceAtMs) return { levelSignature: NO_BYTES, graphLevelSignature: NO_BYTES }
    this.#announceAtMs = nowMs + ANNOUNCE_MS
    return {
      levelSignature: this.#hasHeardOlderMember ? this.#signatures[FETCHING_LEVEL][this.#rank]! : NO_BYTES,
      graphLevelSignature: this.#signatures[GRAPH_LEVEL][this.#rank]!,
    }
  }

  hear(rank: number, status: ByzantineStatus): void {
    this.#hasHeardOlderMember ||= status.level < GRAPH_LEVEL
    this.#add(FETCHING_LEVEL, rank, status, status.levelSignature)
    this.#add(GRAPH_LEVEL, rank, status, status.graphLevelSignature)
  }

  #add(level: CertifiedLevel, rank: number, status: ByzantineStatus, signature: Uint8Array): void {
    const signatures = this.#signatures[level]
    // An operator may roll a member back before the last one is upgraded.
    if (status.level < level) signatures[rank] = undefined
    else if (signatures[rank] === undefined && isSigned(this.#roster, level, rank, signature)) {
      signatures[rank] = signature
      if (!signatures.includes(undefined)) this.onCompleted()
    }
  }
}
