const POLL_MS = 100

/**
 * Calls `stalled` once `progress` has returned the same number for `limitMs`. It counts polls and not time, so that a
 * pause of this process is no stall.
 * @returns its interval timer, which does not keep the process alive
 */
export function watchForStall(progress: () => number, limitMs: number, stalled: () => void): NodeJS.Timeout {
  let last = progress()
  let stalledMs = 0
  const timer = setInterval(() => {
    const current = progress()
    stalledMs = current === last ? stalledMs + POLL_MS : 0
    last = current
    if (stalledMs < limitMs) return
    clearInterval(timer)
    stalled()
  }, POLL_MS).unref()
  return timer
}
