import { Recent } from '../../../base/recent.js'
import type { ListedMember, Succession } from '../messages.js'
import type { Roster } from '../roster.js'
import { approvalText, approvedBy, listDigest } from './succession.js'

/** An approval lapses unless it is repeated, so a call that was given up does not count later. */
const LAPSE_MS = 2_000
/** A faulty member can repeat a signer's earlier approvals, which must not displace the latest one. */
const LISTS_PER_SIGNER_MAX = 4

interface Approval {
  readonly members: readonly ListedMember[]
  readonly signature: Uint8Array
  readonly atMs: number
}

/** Collects the approvals of one epoch, until 2k + 1 of them name the same members. */
export class Approvals {
  /** The certified succession, which waits for a batch. Unlike a single approval, it never lapses. */
  certified: { readonly succession: Succession; readonly sinceMs: number } | undefined
  readonly #roster: Roster
  /** By signer and digest of the list, oldest first. */
  readonly #approvals: Map<string, Approval>[]

  constructor(roster: Roster) {
    this.#roster = roster
    this.#approvals = roster.names.map(() => new Recent(LISTS_PER_SIGNER_MAX))
  }

  /** Returns false if an approval is forged. */
  add({ members, approvals, lineage }: Pick<Succession, 'members' | 'approvals' | 'lineage'>, nowMs: number): boolean {
    if (this.certified !== undefined) return true
    const { names, signatures, scope, settings, quorum } = this.#roster
    const list = listDigest(settings.group, members)
    for (const { signer, signature } of approvals) {
      if (signer >= names.length) return false
      const lists = this.#approvals[signer]
      const known = lists.get(list)?.signature
      const isKnown = known !== undefined && Buffer.compare(known, signature) === 0
      if (!isKnown && !signatures.verify(names[signer], approvalText(scope, lineage, list), signature)) return false
      lists.set(list, { members, signature, atMs: nowMs })
    }
    const signers = this.signersOf(list, nowMs).slice(0, quorum)
    if (signers.length < quorum) return true
    const succession = this.#succession(members, signers, lineage)
    if (approvedBy(this.#roster, succession) !== undefined) this.certified = { succession, sinceMs: nowMs }
    return true
  }

  /** The ranks whose approval of that list has not lapsed. */
  signersOf(list: string, nowMs: number): number[] {
    return this.#approvals.flatMap((lists, signer) => (isLive(lists.get(list), nowMs) ? signer : []))
  }

  /** What the member with that rank passes on: the certificate, or else its own approvals. */
  news(rank: number, lineage: string, nowMs: number): Succession[] {
    if (this.certified !== undefined) return [this.certified.succession]
    const own = [...this.#approvals[rank].values()].filter(approval => isLive(approval, nowMs))
    return own.map(({ members }) => this.#succession(members, [rank], lineage))
  }

  withdraw(rank: number, list: string): void {
    this.#approvals[rank].delete(list)
  }

  #succession(members: readonly ListedMember[], signers: readonly number[], lineage: string): Succession {
    const { digest, epoch, settings } = this.#roster
    const list = listDigest(settings.group, members)
    const approvals = signers.map(signer => ({ signer, signature: this.#approvals[signer].get(list)!.signature }))
    return { roster: digest, epoch, lineage, members, approvals }
  }
}

const isLive = (approval: Approval | undefined, nowMs: number): boolean =>
  approval !== undefined && nowMs - approval.atMs < LAPSE_MS
