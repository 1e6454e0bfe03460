import type { Endpoint } from '../base/types.js'

export function isSame(a: Endpoint, b: Endpoint): boolean {
  // The zone of a link-local address (`%eth0`) means something on its own host only.
  return a.port === b.port && (a.address === b.address || hostOf(a.address) === hostOf(b.address))
}

const hostOf = (address: string): string => (address.includes('%') ? address.split('%', 1)[0] : address)

/** An endpoint as the key of a map. */
export const keyOf = ({ address, port }: Endpoint): string => `${address} ${port}`

/** An endpoint as people write it. */
export const textOf = ({ address, port }: Endpoint): string =>
  address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
