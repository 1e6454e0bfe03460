/**
 * Calls `tick` at each full second of the time of day, with the number of that second, until the result is called. All
 * members of a host therefore act together, and an idle process wakes once for all its checks.
 */
export function everySecond(tick: (second: number) => void): () => void {
  let timer: NodeJS.Timeout
  const arm = (): void => {
    // Rounding, because a timer may fire a moment early.
    const second = Math.round(Date.now() / 1_000) + 1
    timer = setTimeout(fire, 1_000 * second - Date.now(), second).unref()
  }
  const fire = (second: number): void => {
    arm()
    tick(second)
  }
  arm()
  return () => clearTimeout(timer)
}
