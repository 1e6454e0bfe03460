import { hash } from 'node:crypto'
import type { HostEntry, HostKey } from '../base/ports.js'
import type { Endpoint } from '../base/types.js'
import type { Keyring } from '../protocol/seal/keyring.js'
import type { MemberContext } from './context.js'

const KEY_DIGITS = 24

const isOnLoopback = ({ address }: Endpoint): boolean => address.startsWith('127.') || address === '::1'

/**
 * The keys of a member in the register of its host. Two processes that can form one group seek a key of each other.
 *
 * With `peers`, they can if both list a port of this host, or if one lists the `port` of the other. It is not enough
 * that both have the same `port`, as the workers of two deployments do. A member that lists no port of this host counts
 * as listing its own.
 *
 * @param isLocal  whether an endpoint is on this host
 */
export function hostEntryOf(
  { options, engine, driver }: MemberContext,
  keyring: Keyring | undefined,
  isLocal: (endpoint: Endpoint) => boolean,
): HostEntry {
  const { group, address, peers, port: own } = options
  const { endpoint } = engine.self
  const secrets = keyring?.secrets.map(({ hostKey }) => hostKey) ?? []
  if (keyring === undefined || keyring.plaintext !== undefined) secrets.push('')
  const hashOf = (key: unknown): string =>
    hash('sha256', JSON.stringify([group, address, peers !== undefined, key])).slice(0, KEY_DIGITS)
  const keysAt = (place: unknown, ports: readonly number[]): HostKey[] =>
    [...new Set(ports)].flatMap(port => secrets.map(secret => ({ key: hashOf([place, port, secret]), port })))
  // A stopped process does not follow a change of the host's address, but its options would lead it to the new one.
  const listing = (ports: readonly number[]): HostKey[] => [
    ...keysAt(endpoint.address, ports),
    ...keysAt([options.interface, peers], ports),
  ]
  const having = (ports: readonly number[]): HostKey[] => keysAt({ unlisted: endpoint.address }, ports)
  // A member that does not list itself may have the address of an interface, although its peers are on loopback.
  const local = (driver.listedPeers ?? []).filter(peer => isLocal(peer) || isOnLoopback(peer)).map(({ port }) => port)
  const listed = local.length > 0 ? local : [own]
  const unlisted = listed.includes(own) ? [] : [own]
  const contacts = (driver.peerContacts ?? []).flatMap(({ endpoint }) => (isLocal(endpoint) ? endpoint.port : []))
  return {
    group: hashOf(null),
    endpoint,
    keys: [...listing(listed), ...having(unlisted)],
    sought: [...listing(listed), ...(peers === undefined ? [] : having(listed)), ...keysAt(endpoint.address, unlisted)],
    formerKeys: listing([own, ...contacts]).map(({ key }) => key),
  }
}
