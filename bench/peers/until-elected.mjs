import { setTimeout as delay } from 'node:timers/promises'

const ELECTION_MS_MAX = 30_000

/** Repeats a request that fails until the servers listen and have a leader. */
export async function untilElected(request) {
  for (const endMs = performance.now() + ELECTION_MS_MAX; ; await delay(100)) {
    try {
      return await request()
    } catch (cause) {
      if (performance.now() > endMs) throw new Error(`the cluster has not started: ${cause.message}`, { cause })
    }
  }
}
