import type { Endpoint } from '../base/types.js'

/** Two clients can have one endpoint, as on two Docker bridges. The view then has a higher port for the second one. */
export const ALIAS_STEP = 1_024

/** The endpoint in these fields of a frame. Undefined if they are missing or out of range. */
export const endpointIn = ({
  address,
  port,
}: {
  readonly address?: string | null
  readonly port?: number | null
}): Endpoint | undefined => (address && port && port <= 0xffff ? { address, port } : undefined)

export function isSame(a: Endpoint, b: Endpoint): boolean {
  // The zone of a link-local address (`%eth0`) means something on its own host only.
  return a.port === b.port && (a.address === b.address || hostOf(a.address) === hostOf(b.address))
}

const hostOf = (address: string): string => (address.includes('%') ? address.split('%', 1)[0] : address)

/** An endpoint as the key of a map. */
export const keyOf = ({ address, port }: Endpoint): string => `${address} ${port}`

/** A map by endpoint, for look-ups that come with every datagram. Unlike `keyOf`, it allocates nothing. */
export class EndpointMap<Value> {
  readonly #byHost = new Map<string, Map<number, Value>>()

  get({ address, port }: Endpoint): Value | undefined {
    return this.#byHost.get(hostOf(address))?.get(port)
  }

  set({ address, port }: Endpoint, value: Value): void {
    this.#byHost.getOrInsertComputed(hostOf(address), () => new Map()).set(port, value)
  }
}

/** An endpoint as people write it. */
export const textOf = ({ address, port }: Endpoint): string =>
  address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
