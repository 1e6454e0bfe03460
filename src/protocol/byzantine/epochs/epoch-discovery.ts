// Rules such as B26 are defined in docs/internals/byzantine.md.

import { certifiedCheckpoints } from '../consensus/catch-up.js'
import type { ByzantineStatus, SignedStatus, Succession } from '../messages.js'
import { statusText } from '../peers.js'
import { epochOf, isSameEpoch, type Roster } from '../roster.js'
import { approvedBy, listDigest } from './succession.js'

interface Trusted {
  readonly roster: Roster
  readonly list: string
  /** The first epoch in which the roster can be in force. */
  readonly epochMin: number
  /** By name: the latest status of a later epoch than this member's. */
  readonly statuses: Map<string, ByzantineStatus>
}

/**
 * Finds the group in a later epoch. A member trusts its own roster, and each one that 2k + 1 members of a trusted one
 * have approved. An approved roster need not have been decided, so k + 1 of its members must say that it is theirs.
 */
export class EpochDiscovery {
  readonly #number: number
  /** By digest. */
  readonly #trusted = new Map<string, Trusted>()

  /** @param listed  the roster in the options, if it may be newer than `current` */
  constructor(current: Roster, listed: Roster | undefined) {
    this.#number = current.epoch.number
    this.#trust(current, this.#number)
    if (listed !== undefined) this.#trust(listed, this.#number + 1)
  }

  trusts(digest: string): boolean {
    return this.#trusted.has(digest)
  }

  /**
   * Returns whether the succession is new and valid.
   * @param lineage  this member's lineage; empty if it knows none
   */
  learn(succession: Succession, lineage: string): boolean {
    const from = this.#trusted.get(succession.roster)
    // B27: the keys that an earlier epoch has approved may have leaked since.
    if (from === undefined || succession.epoch.number < from.epochMin) return false
    if (lineage !== '' && succession.lineage !== lineage) return false
    const list = listDigest(from.roster.settings.group, succession.members)
    if ([...this.#trusted.values()].some(each => each.list === list)) return false
    const next = approvedBy(from.roster, succession)
    if (next !== undefined) this.#trust(next, succession.epoch.number + 1)
    return next !== undefined
  }

  hear({ name, status: bytes, signature }: SignedStatus, status: ByzantineStatus, lineage: string): void {
    const trusted = this.#trusted.get(status.roster)
    const { number } = epochOf(status)
    if (trusted === undefined || number <= this.#number || number < trusted.epochMin) return
    if (lineage !== '' && status.lineage !== lineage && status.lineage !== '') return
    const { names, signatures } = trusted.roster
    if (names.includes(name) && signatures.verify(name, statusText(bytes), signature))
      trusted.statuses.set(name, status)
  }

  /** B26: the latest epoch that k + 1 members of a trusted roster report. */
  get latest(): Roster | undefined {
    let latest: Roster | undefined
    for (const { roster, statuses } of this.#trusted.values()) {
      if (statuses.size === 0) continue
      const epochs = Array.from(statuses.values(), epochOf)
      for (const epoch of epochs) {
        const reporters = epochs.filter(each => isSameEpoch(each, epoch)).length
        if (reporters > roster.faultsMax && epoch.number > (latest?.epoch.number ?? 0)) latest = roster.at(epoch)
      }
    }
    return latest
  }

  /** The members of that epoch that have one of its checkpoints, and with logs its first position on disk. */
  holdersIn({ digest, epoch }: Roster): string[] {
    const holds = (status: ByzantineStatus): boolean =>
      !status.isStalled && status.checkpoints.some(({ height }) => height >= epoch.base)
    return [...(this.#trusted.get(digest)?.statuses ?? [])].flatMap(([name, status]) => (holds(status) ? name : []))
  }

  /** Whether k + 1 members of that epoch list the same one of its checkpoints. */
  hasCheckpoint({ digest, epoch, names, faultsMax }: Roster): boolean {
    const signers = names.map((name, rank) => ({ rank, status: this.#trusted.get(digest)?.statuses.get(name) }))
    return certifiedCheckpoints(signers, epoch.base, faultsMax).length > 0
  }

  #trust(roster: Roster, epochMin: number): void {
    const list = listDigest(roster.settings.group, roster.members)
    if (!this.trusts(roster.digest)) this.#trusted.set(roster.digest, { roster, list, epochMin, statuses: new Map() })
  }
}
