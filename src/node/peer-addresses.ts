import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { TuttiError } from '../errors.js'
import type { Endpoint } from '../types.js'
import { canonical, chooseInterface, type Family, familyOf } from './interfaces.js'

/**
 * Looks up the host names among the peers. A name stands for all its addresses: it may be the name of a service with several replicas. All
 * results have the same IP version, because one socket sends to all of them: the version of the given addresses, else that of `wanted`, else
 * IPv4 if every host has an IPv4 address.
 * @param wanted  this member's network interface, by name or address
 * @throws TuttiError if none of the peers has an address. A single name may have none yet, because its host has not started
 */
export async function resolvePeers(peers: readonly Endpoint[], wanted: string | undefined): Promise<Endpoint[]> {
  const results = await Promise.allSettled(peers.map(({ address }) => addressesOf(address)))
  const found = results.map(result => (result.status === 'fulfilled' ? result.value : []))
  const failed = results.find(result => result.status === 'rejected')
  if (failed !== undefined && found.every(({ length }) => length === 0)) throw failed.reason
  const known = found.filter(({ length }) => length > 0)
  const family = familyOfAll(peers, known, wanted)
  const isElsewhere = known.some(addresses => !addresses.some(isLoopback))
  const endpoints = peers.map(async ({ address: host, port }, i) => {
    const addresses = found[i].filter(each => familyOf(each) === family)
    if (addresses.length === 0 && found[i].length > 0) throw noneOf(family, host, found[i])
    // On many systems a host's own name has a loopback address (127.0.1.1), which other hosts cannot reach.
    const isOwnName = isElsewhere && isIP(host) === 0 && addresses.some(isLoopback)
    if (isOwnName) return { address: (await chooseInterface(wanted, family, false)).address, port }
    return addresses.map(address => ({ address, port }))
  })
  return (await Promise.all(endpoints)).flat()
}

function noneOf(family: Family, host: string, found: readonly string[]): TuttiError {
  if (isIP(host))
    return new TuttiError('ERR_TUTTI_OPTION', '`peers` has both IPv4 and IPv6 addresses: use only one IP version.')
  const problem = `The peer "${host}" has no IPv${family} address, only ${found.join(', ')}`
  return new TuttiError('ERR_TUTTI_OPTION', `${problem}: use one IP version for all \`peers\`.`)
}

const isLoopback = (address: string): boolean => address.startsWith('127.') || canonical(address) === '::1'

async function addressesOf(host: string): Promise<string[]> {
  if (isIP(host)) return [host]
  try {
    return [...new Set((await lookup(host, { all: true })).map(({ address }) => address))]
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const message = `The address of the peer "${host}" cannot be found (${code}): check the name, or use an IP address.`
    throw new TuttiError('ERR_TUTTI_NETWORK', message, { cause })
  }
}

function familyOfAll(peers: readonly Endpoint[], found: readonly string[][], wanted: string | undefined): Family {
  const given = [...peers.map(({ address }) => address), wanted ?? ''].find(isIP)
  if (given !== undefined) return familyOf(given)
  return found.every(addresses => addresses.some(each => familyOf(each) === 4)) ? 4 : 6
}
