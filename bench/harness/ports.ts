/** Each run has a port of its own, so that it receives no packets of an earlier run or of another program. */
let port = 20_000 + (process.pid % 200) * 200

/** A UDP port that no other run uses. */
export function freePort(): number {
  return port++
}

/** A group name that no other run uses. The multicast address follows from it. */
export function freeGroup(): { readonly group: string; readonly port: number } {
  const port = freePort()
  return { group: `bench-${process.pid}-${port}`, port }
}
