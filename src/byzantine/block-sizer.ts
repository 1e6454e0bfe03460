import { BLOCK_BYTES } from './block.js'

export const BLOCK_BYTES_MIN = 8_192
const FIRST_BYTES = 65_536
/** Long against the votes on a block, for which a lone sender pauses. Short against the round timeout. */
const BLOCK_MS = 40

/** Finds the size of a block that takes BLOCK_MS to send. */
export class BlockSizer {
  bytes = FIRST_BYTES

  /** A block of that length has left in `ms`. */
  sent(length: number, ms: number): void {
    const fitting = (length * BLOCK_MS) / Math.max(ms, 1)
    const bytes =
      ms > BLOCK_MS ? Math.max(fitting, this.bytes / 2) : Math.max(this.bytes, Math.min(fitting, 2 * length))
    this.bytes = Math.floor(Math.max(BLOCK_BYTES_MIN, Math.min(bytes, BLOCK_BYTES)))
  }
}
