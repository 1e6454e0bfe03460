import type { Endpoint } from '../types.js'
import type { Counters } from '../view/counters.js'
import { BLOCK_BYTES } from './block.js'
import { SYNC_HEIGHTS_MAX } from './catch-up.js'
import type { ContentStore } from './content-store.js'
import type { Ledger } from './ledger.js'
import type { Fetch } from './messages.js'
import { type PacketWriter, UNIT_BYTES } from './packets.js'
import type { Peer } from './peers.js'

/** What one more datagram costs, in bytes of data. */
const DATAGRAM_BYTES = 8_192

/** Answers requests for decisions and data, within each member's budget. */
export class Supplier {
  readonly #ledger: Ledger
  readonly #content: ContentStore
  readonly #writer: PacketWriter
  readonly #counters: Counters

  constructor(ledger: Ledger, content: ContentStore, writer: PacketWriter, counters: Counters) {
    this.#ledger = ledger
    this.#content = content
    this.#writer = writer
    this.#counters = counters
  }

  decisions(first: number, peer: Peer, to: Endpoint, nowMs: number): void {
    for (let height = first; height < first + SYNC_HEIGHTS_MAX; height++) {
      const decision = this.#ledger.at(height)?.decision
      if (decision === undefined || !peer.charge(DATAGRAM_BYTES, nowMs)) return
      this.#writer.frame(to, { decision })
    }
  }

  data({ digest, ranges }: Fetch, peer: Peer, to: Endpoint, nowMs: number): void {
    const bytes = this.#content.get(digest) ?? this.#ledger.content(digest)
    if (bytes === undefined) return
    for (let i = 0; i + 1 < ranges.length; i += 2) {
      const begin = ranges[i] * UNIT_BYTES
      const end = Math.min(ranges[i + 1] * UNIT_BYTES, begin + BLOCK_BYTES, bytes.length)
      if (end <= begin || !peer.charge(end - begin + DATAGRAM_BYTES, nowMs)) return
      this.#writer.data(to, digest, bytes, begin, end)
      this.#counters.repairsSent++
    }
  }
}
