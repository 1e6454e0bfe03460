export const TICK_MS = 100

/**
 * Calls `tick` every TICK_MS, and returns a function that stops it. A timeout that counts ticks does not run while this
 * process stalls, so it does not blame the others for that.
 */
export function everyTick(tick: () => void): () => void {
  const timer = setInterval(tick, TICK_MS)
  return () => clearInterval(timer)
}
