import { BLOCK_BYTES } from '../block.js'
import type { Surroundings } from '../consensus/pauses.js'
import type { BulkTraffic } from '../consensus/spacing.js'
import type { ByzantinePeer, Peers } from '../peers.js'
import type { Roster } from '../roster.js'
import type { Ledger } from '../storage/ledger.js'
import type { ContentStore } from './content-store.js'
import type { Transmitter } from './transmitter.js'

/** The missing bytes of a member are not counted if it is more heights behind than this. */
const LAG_HEIGHTS_MAX = 64

/** Whether the member needs room on its link to catch up. One whose reader is behind gains nothing from that. */
export const isFarBehind = ({ height, status }: ByzantinePeer, ledger: Ledger): boolean =>
  !status!.isStalled && ledger.bytesFrom(height, LAG_HEIGHTS_MAX) > 2 * BLOCK_BYTES

/** How full the links are, and how far the members lag. The rules that hold data back take these figures as inputs. */
export class LinkLoad {
  readonly #roster: Roster
  readonly #peers: Peers
  readonly #transmitter: Transmitter
  readonly #content: ContentStore
  readonly #ledger: Ledger

  constructor(roster: Roster, peers: Peers, transmitter: Transmitter, content: ContentStore, ledger: Ledger) {
    this.#roster = roster
    this.#peers = peers
    this.#transmitter = transmitter
    this.#content = content
    this.#ledger = ledger
  }

  /** The input of `Spacing`. */
  traffic(nowMs: number): BulkTraffic {
    return { carriedBytes: this.#transmitter.carriedBytes, isLinkFull: this.#isLinkFull(nowMs) }
  }

  /** The input of `BlockPauses`. @param blockBytes  the size of this member's blocks */
  surroundings(reachable: readonly ByzantinePeer[], blockBytes: number): Surroundings {
    const { height } = this.#ledger
    const lowestHeight = Math.min(height, ...reachable.map(peer => peer.height))
    const { isLinkLimited } = this.#transmitter
    const isCrowded = isLinkLimited && this.#content.pushers.size >= 2 * this.#roster.faultsMax
    const lagBlocks = isLinkLimited ? this.#ledger.bytesFrom(lowestHeight, LAG_HEIGHTS_MAX) / blockBytes : 0
    return { height, lowestHeight, lagBlocks, isLinkLimited, isCrowded }
  }

  /** Whether the sender of a block that is under way fills a link. */
  #isLinkFull(nowMs: number): boolean {
    if (this.#transmitter.limit !== null) return this.#transmitter.fillsLink
    const { pushers } = this.#content
    return (
      pushers.size > 0 && this.#peers.inReach(nowMs).some(({ rank, status }) => status!.fillsLink && pushers.has(rank))
    )
  }
}
