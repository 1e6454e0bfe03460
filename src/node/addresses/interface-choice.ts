// Which address of its host a port uses: docs/internals/network.md, "Choosing an address".
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { TuttiError } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { remedies } from '../network/remedies.js'
import type { UdpNetworkOptions } from '../network/udp-options.js'
import {
  canonical,
  currentStates,
  defaultInterface,
  defaultRouteInterface,
  deviceOf,
  type Family,
  familyOf,
  hostOf,
  type InterfaceAddress,
  interfaceAddresses,
  isDown,
  isHostOnly,
  isLinkLocal,
  isLoopback,
  isOnNetwork,
  isSameAddress,
  lasting,
  namedInterface,
  sourceFor,
  stateOf,
  withoutDuplicates,
} from './interfaces.js'

/** The routes to this many peers are looked up. */
const ROUTES_MAX = 32
/** By default, Linux checks an address within two seconds. */
const CHECK_MS_MAX = 10_000
/** Interval at which a port without a link looks for it. */
export const LINK_POLL_MS = 50

/** The port has no usable address now, but may get one without a change of its options. */
export class NoLink extends TuttiError {
  constructor(problem: string, options?: { cause?: unknown }) {
    super('ERR_TUTTI_INTERFACE', problem, options)
  }
}

export const linkProblemOf = (name: string): string =>
  `the link of ${name} is down or has lost its address: check the cable or the Wi-Fi, the switch and DHCP`

/** Why the host cannot use an address that it lists; undefined if no reason is known. */
export function addressProblemOf(at: InterfaceAddress): string | undefined {
  switch (stateOf(at)) {
    case 'tentative':
      return `Linux is still checking that the address ${at.address} of ${at.name} is unique`
    case 'duplicate':
      return (
        `another host has the address ${at.address}, so ${at.name} cannot use it (dadfailed): ` +
        `remove it from ${at.name}, and add a unique address`
      )
    case 'usable':
      return undefined
  }
}

/** Waits for Linux to check a new address. It is for probes and observers, which do not wait for a link. */
export async function awaitCheck(at: InterfaceAddress): Promise<void> {
  for (let waitedMs = 0; waitedMs < CHECK_MS_MAX && stateOf(at) === 'tentative'; waitedMs += LINK_POLL_MS)
    await sleep(LINK_POLL_MS)
}

/**
 * The address that a port should use now.
 * @param home  where the member has last had peers on other hosts
 * @throws NoLink
 */
export async function addressFor(options: UdpNetworkOptions, home?: InterfaceAddress): Promise<InterfaceAddress> {
  const { interface: wanted, peers, address } = options
  // An address that vanished between two listings would look like a mistake in the options.
  const all = interfaceAddresses()
  const own = peers && ownPeer(peers, options, all)
  const family = familyOf((peers ? ((own ?? peers[0])?.address ?? wanted) : address) ?? '')
  if (wanted !== undefined && (await isDown(wanted, family, all))) throw new NoLink(linkProblemOf(wanted))
  const remote = peers?.filter(({ address }) => !isLoopback(address)) ?? []
  if (wanted !== undefined && !isIP(hostOf(wanted)) && remote.length > 0)
    return onInterface(wanted, family, remote, all)
  const named = wanted ?? (own && canonical(own.address))
  if (named !== undefined) return namedInterface(named, family, all)
  if (remote.length > 0) return towards(remote)
  if (home !== undefined) return nearest(home)
  const chosen = await defaultInterface(family, peers === undefined)
  // Linux has no IPv6 multicast on loopback, so a member cannot begin there.
  if (process.platform === 'linux' && chosen.loopback && family === 6 && peers === undefined)
    throw new NoLink(
      'no link of this host has IPv6: check the cable or the Wi-Fi, or use an IPv4 `address` within one host',
    )
  return chosen
}

/**
 * Finds this process among the peers: the one with an address of this host and this member's port. An observer has no
 * listed port, and takes any such address that other hosts can reach.
 */
function ownPeer(
  peers: readonly Endpoint[],
  { port, isObserver }: UdpNetworkOptions,
  all: InterfaceAddress[],
): Endpoint | undefined {
  return peers.find(peer => {
    const address = hostOf(canonical(peer.address))
    const here = all.find(each => each.address === address)
    if (isObserver) return here?.loopback === false
    return peer.port === port && (here !== undefined || address.startsWith('127.'))
  })
}

/** The address of a named interface under which the peers list this host. Otherwise, one that can reach them. */
function onInterface(
  name: string,
  family: Family,
  peers: readonly Endpoint[],
  all: InterfaceAddress[],
): InterfaceAddress {
  const usual = namedInterface(name, family, all)
  const hosts = peers.map(({ address }) => hostOf(canonical(address)))
  const candidates = withoutDuplicates(all.filter(at => at.name === name && at.family === family))
  const listed = [usual, ...candidates].find(at => hosts.includes(at.address))
  if (listed !== undefined) return listed
  if (!isLinkLocal(usual) || hosts.some(host => isOnNetwork(host, usual))) return usual
  const routable = candidates.find(at => !isLinkLocal(at))
  // No router forwards a link-local IPv6 packet. Some sandboxes do translate link-local IPv4 addresses.
  if (routable === undefined && family === 6) throw new NoLink(linkProblemOf(name))
  return lasting(routable ?? usual)
}

/** The address from which the system sends to the peers. If their routes differ, the default one is preferred. */
async function towards(peers: readonly Endpoint[]): Promise<InterfaceAddress> {
  const hosts = [...new Set(peers.map(({ address }) => address))].slice(0, ROUTES_MAX)
  const sources = await Promise.all(hosts.map(sourceFor))
  // The route over a device without an address borrows that of any other device. A link-local peer has no route.
  const leadsTo = (at: InterfaceAddress, host: string, i: number): boolean =>
    isOnNetwork(host, at) ? (sources[i] ?? at.address) === at.address : sources[i] === at.address && !isHostOnly(at)
  const routed = await defaultRouteInterface(familyOf(hosts[0]))
  const usable = interfaceAddresses().filter(
    at => hosts.some((host, i) => leadsTo(at, host, i)) || (deviceOf(at) === routed && sources.includes(at.address)),
  )
  const chosen = usable.find(at => deviceOf(at) === routed) ?? usable[0]
  // Linux sends from a link-local address while it cannot use the proper one, and no router forwards such packets.
  const isMakeshift = chosen === undefined || (isLinkLocal(chosen) && !hosts.some(host => isOnNetwork(host, chosen)))
  const stateNow = currentStates()
  const isAwaited = (at: InterfaceAddress): boolean =>
    (at.name === (chosen?.name ?? routed) || hosts.some(host => isOnNetwork(host, at))) &&
    at.family === familyOf(hosts[0]) &&
    !isLinkLocal(at) &&
    stateNow(at) !== 'usable'
  const best = (isMakeshift ? interfaceAddresses().find(isAwaited) : undefined) ?? chosen
  if (best !== undefined) return lasting(best)
  throw new NoLink(
    `no link of this host reaches the peers: check the cable or the Wi-Fi, the switch, DHCP and ${remedies().showRoutes}`,
  )
}

/** The address that is most likely to reach the hosts that `home` has reached. */
async function nearest(home: InterfaceAddress): Promise<InterfaceAddress> {
  const routed = await defaultRouteInterface(home.family)
  const ofFamily = withoutDuplicates(interfaceAddresses().filter(at => at.family === home.family))
  const usable = ofFamily.filter(at => isLinkLocal(home) || !isLinkLocal(at))
  const chosen =
    usable.find(at => isSameAddress(at, home)) ??
    usable.find(at => isOnNetwork(at.address, home)) ??
    usable.find(at => deviceOf(at) === deviceOf(home)) ??
    usable.find(at => deviceOf(at) === routed && at.isMulticast)
  if (chosen === undefined) throw new NoLink(linkProblemOf(home.name))
  return isSameAddress(chosen, home) ? chosen : lasting(chosen)
}
