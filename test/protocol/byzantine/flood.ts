import type { App, ByzantineWorld } from '../../setup/byzantine-world.js'

/** Slow links need few packets for a second. */
export const BYTES_PER_MS = 2_500
export const LINKS = { links: { bytesPerMs: BYTES_PER_MS }, latencyMs: [0.1, 0.1] } as const

/** Sends as fast as the member may. */
export function flood({ group }: App): void {
  const data = new Uint8Array(1_000)
  const fields = new DataView(data.buffer)
  const offer = (): void => {
    while (group.offer(data)) fields.setUint32(0, fields.getUint32(0) + 1)
  }
  group.on('drain', offer)
  offer()
}

/** The share of a link that arrives at a member as messages of `flood`, after a start. */
export async function goodputAt(world: ByzantineWorld, { group }: App, ms = 1_200): Promise<number> {
  await world.run(400)
  const before = group.stats().messagesIn
  await world.run(ms)
  return (1_000 * (group.stats().messagesIn - before)) / ms / BYTES_PER_MS
}
