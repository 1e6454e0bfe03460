import { setTimeout as delay } from 'node:timers/promises'

/** Resolves to whether the condition came true in time. */
export async function within(ms: number, condition: () => boolean, pollMs = 50): Promise<boolean> {
  for (const endMs = performance.now() + ms; ; await delay(pollMs)) {
    const isLate = performance.now() > endMs
    if (condition()) return true
    if (isLate) return false
  }
}
