import { randomInt } from 'node:crypto'

/**
 * Ports for real sockets. Each worker has a block of its own. All lie below the ports that the demos and benchmarks draw,
 * and below those that the system hands out.
 */

/** `fetch` and browsers refuse some ports up to 10,080. */
const FIRST = 12_000
const BLOCKS = 4
const BLOCK_PORTS = 2_000
const RANGE_PORTS = 32

const block = FIRST + (Number(process.env.VITEST_POOL_ID ?? 0) % BLOCKS) * BLOCK_PORTS
// Another run of the suite may share the host.
let used = randomInt(BLOCK_PORTS)

function take(count: number): number {
  if (used + count > BLOCK_PORTS) used = 0
  used += count
  return block + used - count
}

/** A port that no other running test uses. */
export const freePort = (): number => take(1)

/** The first of 32 such ports, for members with `peers`, which search the following ones. */
export const freeRange = (): number => take(RANGE_PORTS)
