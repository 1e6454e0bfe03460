import type { Endpoint } from '../../../base/types.js'
import type { Counters } from '../../contract/counters.js'
import { BLOCK_BYTES } from '../block.js'
import { SYNC_HEIGHTS_MAX } from '../consensus/catch-up.js'
import type { FetchRequest } from '../messages.js'
import type { ByzantinePeer } from '../peers.js'
import type { Ledger, LedgerCheckpoint } from '../storage/ledger.js'
import type { PacketContent } from '../storage/rope.js'
import type { SnapshotStore } from '../storage/snapshot-store.js'
import type { ContentStore } from './content-store.js'
import { UNIT_BYTES } from './packets.js'
import type { Transmitter } from './transmitter.js'

/** What one more datagram costs, in bytes of data. */
const DATAGRAM_BYTES = 8_192
/** A checkpoint that the ledger has dropped is kept for this long after a request for it. */
const LOAN_MS = 5_000

/** Answers requests for decisions and data, within each member's budget. */
export class ContentProvider {
  readonly #ledger: Ledger
  readonly #content: ContentStore
  readonly #snapshots: SnapshotStore
  readonly #transmitter: Transmitter
  readonly #counters: Counters
  /** Behind a slow port, a download can take longer than the ledger keeps a checkpoint. */
  #loan: { readonly checkpoint: LedgerCheckpoint; untilMs: number } | undefined

  constructor(
    ledger: Ledger,
    content: ContentStore,
    snapshots: SnapshotStore,
    transmitter: Transmitter,
    counters: Counters,
  ) {
    this.#ledger = ledger
    this.#content = content
    this.#snapshots = snapshots
    this.#transmitter = transmitter
    this.#counters = counters
  }

  onSync(first: number, peer: ByzantinePeer, to: Endpoint, nowMs: number): void {
    const { decisions } = this.#transmitter.backlogOf(peer, to, nowMs)
    decisions.length = 0
    // With another roster, the member would take the decisions for forgeries.
    if (this.#ledger.rosterAt(first) !== peer.status!.roster) return
    for (let height = first; height < first + SYNC_HEIGHTS_MAX; height++) {
      const decision = this.#ledger.at(height)?.decision
      if (decision === undefined || !peer.charge(DATAGRAM_BYTES, nowMs)) return
      decisions.push(decision)
      if (decision.batch.succession !== undefined) return
    }
  }

  onFetch({ digest, ranges }: FetchRequest, peer: ByzantinePeer, to: Endpoint, nowMs: number): void {
    const backlog = this.#transmitter.backlogOf(peer, to, nowMs)
    if (ranges.length === 0) return backlog.cancel(digest)
    const bytes =
      this.#content.get(digest) ??
      this.#lend(digest, nowMs) ??
      this.#ledger.content(digest) ??
      this.#snapshots.content(digest)
    // A member that repeats its request cannot know which part is on its way.
    if (bytes === undefined || !backlog.accepts(digest) || this.#transmitter.isPushing(digest)) return
    backlog.onRequest(digest, ranges[0])
    for (let i = 0; i + 1 < ranges.length; i += 2) {
      const begin = ranges[i] * UNIT_BYTES
      const end = Math.min(ranges[i + 1] * UNIT_BYTES, begin + BLOCK_BYTES, bytes.length)
      if (end <= begin || !peer.charge(end - begin + DATAGRAM_BYTES, nowMs)) return
      backlog.parts.push({ digest, bytes, begin, end })
      this.#counters.repairsSent++
    }
  }

  /** Ends a loan that nobody uses. */
  expire(nowMs: number): void {
    if (this.#loan !== undefined && nowMs >= this.#loan.untilMs) this.#loan = undefined
  }

  #lend(digest: string, nowMs: number): PacketContent | undefined {
    const checkpoint = this.#loan?.checkpoint ?? this.#ledger.checkpoints.find(each => each.digest === digest)
    if (checkpoint?.digest !== digest) return undefined
    this.#loan = { checkpoint, untilMs: nowMs + LOAN_MS }
    return checkpoint.bytes
  }
}
