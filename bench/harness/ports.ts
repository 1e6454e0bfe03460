/** Each run has a port of its own, so that it receives no packets of an earlier run or of another program. */
let port = 20_000 + (process.pid % 200) * 200

/** The first of `count` UDP ports that no other run uses. */
export function freePort(count = 1): number {
  port += count
  return port - count
}

/** A group name that no other run uses. The multicast address follows from it. */
export function freeGroup(ports = 1): { readonly group: string; readonly port: number } {
  const port = freePort(ports)
  return { group: `bench-${process.pid}-${port}`, port }
}
