import type { EngineConfig } from '../../contract/config.js'
import { BLOCK_BYTES } from '../block.js'
import { BLOCK_BYTES_MIN, type BlockSizer } from '../consensus/block-sizer.js'
import type { Claim } from '../messages.js'
import type { ByzantinePeer, Peers } from '../peers.js'
import type { Roster } from '../roster.js'
import { UNIT_BYTES } from './packets.js'
import type { Transmitter } from './transmitter.js'

type LimitsConfig = Pick<EngineConfig, 'receiveBufferBytes' | 'windowBytesMax' | 'bytesPerSecondMax'>

/**
 * How much data moves at once. Data that nothing paces arrives in one burst, so it must fit the receive buffers. Paced
 * data may be as large as the `BlockSizer` finds worthwhile.
 */
export class BlockLimits {
  /** All members can send this much at once without overflowing the receive buffers. */
  windowBytes = 0
  /** The size up to which this member fills its next block. */
  blockBytes = 0
  readonly #config: LimitsConfig
  readonly #roster: Roster
  readonly #peers: Peers
  readonly #transmitter: Transmitter
  readonly #sizer: BlockSizer

  constructor(config: LimitsConfig, roster: Roster, peers: Peers, transmitter: Transmitter, sizer: BlockSizer) {
    this.#config = config
    this.#roster = roster
    this.#peers = peers
    this.#transmitter = transmitter
    this.#sizer = sizer
    this.fitWindow()
    this.fitBlock([])
  }

  /** Sets `windowBytes` from the receive buffers that the members have reported. */
  fitWindow(): void {
    const { receiveBufferBytes, windowBytesMax } = this.#config
    const share = this.#peers.bufferBytes(receiveBufferBytes) / this.#roster.size
    const bytes = Math.max(BLOCK_BYTES_MIN, Math.min(share, windowBytesMax / 2, BLOCK_BYTES))
    this.windowBytes = Math.floor(bytes / UNIT_BYTES) * UNIT_BYTES
  }

  /** Sets `blockBytes` for the block that begins now. */
  fitBlock(reachable: readonly ByzantinePeer[]): void {
    const isPaced = this.#transmitter.isControlled || this.#config.bytesPerSecondMax !== undefined
    this.blockBytes = isPaced ? this.#pacedBlockBytes(reachable) : this.windowBytes
  }

  /**
   * How much of a block its sender multicasts. Without congestion control, the others must fetch what exceeds a window.
   */
  pushedBytes({ sender, length }: Claim): number {
    const isControlled = this.#transmitter.isControlled && this.#peers.ofRank(sender)?.isExempt !== true
    return isControlled ? length : Math.min(length, this.windowBytes)
  }

  #pacedBlockBytes(reachable: readonly ByzantinePeer[]): number {
    const transmitter = this.#transmitter
    // A member on loopback requests the rest of a block that arrives slowly, so it gets small ones from senders that
    // compete.
    const isSmall = !transmitter.isControlled || (transmitter.hasRivals && reachable.some(peer => peer.isExempt))
    const bytesMax = isSmall ? this.windowBytes : this.#config.windowBytesMax / 2
    return Math.max(BLOCK_BYTES_MIN, Math.min(this.#sizer.bytes, bytesMax))
  }
}
