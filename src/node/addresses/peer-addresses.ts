import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { optionError, TuttiError } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { type Family, familyOf, isLoopback } from './interfaces.js'
import { NoEntry } from './lookup.js'

/**
 * A peer with the addresses for which its host stands: the name of a service has one for each replica, and an unknown
 * name has none.
 */
export interface ResolvedPeer extends Endpoint {
  readonly addresses: readonly string[]
}

/**
 * By name. A look-up cannot be cancelled, and those of the application wait behind it, so all members of this process
 * share them.
 */
const pending = new Map<string, Promise<string[]>>()

/** Asks the system's resolver. @throws TuttiError that names the host */
export function addressesOf(name: string): Promise<string[]> {
  return pending.getOrInsertComputed(name, () => lookUp(name).finally(() => pending.delete(name)))
}

async function lookUp(name: string): Promise<string[]> {
  try {
    return [...new Set((await lookup(name, { all: true })).map(({ address }) => address))]
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const message = `The address of the peer "${name}" cannot be found (${code}): check the name, or use an IP address.`
    throw new (code === 'ENOTFOUND' ? NoEntry : TuttiError)('ERR_TUTTI_NETWORK', message, { cause })
  }
}

/**
 * The IP version of the one socket that sends to all hosts: that of the given addresses, else that of `wanted`, else
 * IPv4 if every known host has an IPv4 address.
 * @param wanted  this member's network interface, by name or address
 */
export function familyOfAll(hosts: readonly ResolvedPeer[], wanted: string | undefined): Family {
  const given = [...hosts.map(({ address }) => address), wanted ?? ''].find(isIP)
  if (given !== undefined) return familyOf(given)
  return hosts.some(host => lacks(4, host)) ? 6 : 4
}

/** The error for a host that has addresses of the other IP version only; undefined for any other. */
export function familyError(family: Family, host: ResolvedPeer): TuttiError | undefined {
  if (!lacks(family, host)) return undefined
  const message = isIP(host.address)
    ? `The peer ${host.address} has no IPv${family} address: use only one IP version in \`peers\`.`
    : `The peer "${host.address}" has no IPv${family} address, only ${host.addresses.join(', ')}: use one IP version for all \`peers\`.`
  return optionError(message)
}

const lacks = (family: Family, { addresses }: ResolvedPeer): boolean =>
  addresses.length > 0 && !addresses.some(each => familyOf(each) === family)

/**
 * The peers that stand for this host, and need another address: on many systems a host's own name has a loopback
 * address (127.0.1.1), which other hosts cannot reach.
 */
function ownNames(hosts: readonly ResolvedPeer[]): ResolvedPeer[] {
  const isElsewhere = hosts.some(({ addresses }) => addresses.length > 0 && !addresses.some(isLoopback))
  return isElsewhere ? hosts.filter(({ address, addresses }) => !isIP(address) && addresses.some(isLoopback)) : []
}

/** The endpoints of the hosts in one IP version. @param own  the address for `ownNames`, once the port has one */
export function endpointsOf(hosts: readonly ResolvedPeer[], family: Family, own?: string): Endpoint[] {
  const replaced = ownNames(hosts)
  return hosts.flatMap(host => {
    const addresses = replaced.includes(host) ? (own === undefined ? [] : [own]) : host.addresses
    return addresses.filter(each => familyOf(each) === family).map(address => ({ address, port: host.port }))
  })
}
