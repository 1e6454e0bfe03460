import { BLOCK_BYTES, blockBytesMax } from '../block.js'
import { approvedBy, concerns } from '../epochs/succession.js'
import type { CheckpointPosition, Claim, ClaimBatch } from '../messages.js'
import type { StatementSigner } from '../statements.js'
import type { ContentStore } from '../transport/content-store.js'
import type { FaultSink } from './tally.js'

/** A sender has one open claim, but this member may be behind it. It keeps a few claims, and more if they are small. */
const CLAIMS_KEPT = 4
const SMALL_CLAIMS_KEPT = 64
const LATEST_KEPT = 2

/**
 * A member that is far behind keeps the blocks that it reaches first. If new ones displaced these, it would use none.
 */
function trimmed(claims: Claim[]): Claim[] {
  const bytes = (): number => claims.reduce((sum, { length }) => sum + length, 0)
  while (claims.length > SMALL_CLAIMS_KEPT || (claims.length > CLAIMS_KEPT && bytes() > CLAIMS_KEPT * BLOCK_BYTES))
    claims.splice(-1 - LATEST_KEPT, 1)
  return claims
}

const isSame = (a: Claim, b: Claim): boolean =>
  a.sender === b.sender &&
  a.number === b.number &&
  a.session === b.session &&
  a.digest === b.digest &&
  a.length === b.length &&
  Buffer.compare(a.signature, b.signature) === 0

/** A claim that can be proposed: it is its sender's next one, and this member has its block. */
export interface ReadyClaim {
  readonly claim: Claim
  sinceMs: number
  /** The last decided height at the time when the claim became ready. Undefined once another height is decided. */
  height: number | undefined
}

/** The undecided claims. Each member fills only slots of its own, so it can displace nothing of the others. */
export class ClaimPool {
  readonly #faults: FaultSink
  /** By sender. */
  readonly #sent = new Map<number, Claim[]>()
  /** By the member that has passed the claim on. */
  readonly #gossiped = new Map<number, Claim>()
  /** By sender, oldest first. A claim stays until its number is decided. */
  readonly #ready = new Map<number, ReadyClaim>()
  /** The inputs of the last update; null if a claim was added since. */
  #updated: { readonly height: number; readonly revision: number } | null = null

  constructor(faults: FaultSink) {
    this.#faults = faults
  }

  get all(): Claim[] {
    const all = this.ready
    for (const claims of this.#sent.values()) all.push(...claims)
    all.push(...this.#gossiped.values())
    return all
  }

  get ready(): Claim[] {
    return [...this.#ready.values()].map(({ claim }) => claim)
  }

  get oldest(): ReadyClaim | undefined {
    return this.#ready.values().next().value
  }

  /** Returns whether the claim is new and valid. */
  add(claim: Claim, from: number, { numbers }: CheckpointPosition, signing: StatementSigner): boolean {
    const { sender, number } = claim
    if (number <= numbers[sender]) return false
    const slots = from === sender ? (this.#sent.get(sender) ?? []) : [this.#gossiped.get(from)]
    if (slots.some(each => each !== undefined && isSame(each, claim))) return false
    if (from !== signing.rank && !this.#authenticate(claim, signing)) {
      this.#faults.reject(from)
      return false
    }
    if (from === sender) this.#sent.set(sender, trimmed([...(slots as Claim[]), claim]))
    else this.#gossiped.set(from, claim)
    this.#updated = null
    return true
  }

  /** Whether the batch can follow that position. */
  validate(
    { previous, claims, succession }: ClaimBatch,
    position: CheckpointPosition,
    signing: StatementSigner,
  ): boolean {
    if (succession !== undefined) {
      const isNext = previous === position.digest && concerns(succession, signing.roster, position.lineage)
      return isNext && claims.length === 0 && approvedBy(signing.roster, succession) !== undefined
    }
    if (position.height === 0) return claims.length === 0
    const follows = (claim: Claim, i: number): boolean =>
      claim.sender > (claims[i - 1]?.sender ?? -1) && claim.number === position.numbers[claim.sender] + 1
    return (
      previous === position.digest && claims.every(follows) && claims.every(claim => this.#authenticate(claim, signing))
    )
  }

  /** Drops the decided claims, and finds those that have become ready. */
  update({ numbers, height }: CheckpointPosition, content: ContentStore, nowMs: number): void {
    if (this.#updated?.height === height && this.#updated.revision === content.revision) return
    this.#updated = { height, revision: content.revision }
    const isOpen = ({ sender, number }: Claim): boolean => number > numbers[sender]
    for (const [sender, claims] of this.#sent) if (!claims.every(isOpen)) this.#sent.set(sender, claims.filter(isOpen))
    for (const [from, claim] of this.#gossiped) if (!isOpen(claim)) this.#gossiped.delete(from)
    for (const [sender, ready] of this.#ready) {
      if (!isOpen(ready.claim)) this.#ready.delete(sender)
      // The batch that was under way could not contain the claim, so the primary's time starts again, once.
      else if (height > (ready.height ?? height)) Object.assign(ready, { sinceMs: nowMs, height: undefined })
    }
    for (const claim of this.all) {
      if (claim.number === numbers[claim.sender] + 1 && !this.#ready.has(claim.sender) && content.has(claim))
        this.#ready.set(claim.sender, { claim, sinceMs: nowMs, height })
    }
  }

  /** Returns whether the claim's sender has signed it. Accuses a sender that has signed a rival claim too. */
  #authenticate(claim: Claim, signing: StatementSigner): boolean {
    const { sender, number, session, digest, length, signature } = claim
    const rivals = this.all.filter(each => each.sender === sender && each.number === number)
    if (rivals.some(each => isSame(each, claim))) return true
    if (length > blockBytesMax(signing.roster.settings.messageBytesMax)) return false
    if (!signing.verify(sender, signing.claimText(claim), signature)) return false
    const rival = rivals.find(each => each.session === session && each.digest !== digest)
    if (rival !== undefined) {
      const statements = [rival, claim].map(each => ({ text: signing.claimText(each), signature: each.signature }))
      this.#faults.accuse({ member: sender, statements })
    }
    return true
  }
}
