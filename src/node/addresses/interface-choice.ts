// Which address of its host a port uses: docs/internals/network.md, "Choosing an address".
import { TuttiError } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { remedies } from '../network/remedies.js'
import type { UdpNetworkOptions } from '../network/udp-options.js'
import {
  canonical,
  chooseInterface,
  defaultRouteInterface,
  deviceOf,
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
  sourceFor,
} from './interfaces.js'

/** The routes to this many peers are looked up. */
const ROUTES_MAX = 32

/** The port has no usable address now, but may get one without a change of its options. */
export class NoLink extends TuttiError {
  constructor(problem: string) {
    super('ERR_TUTTI_INTERFACE', problem)
  }
}

export const linkProblemOf = (name: string): string =>
  `the link of ${name} is down or has lost its address: check the cable or the Wi-Fi, the switch and DHCP`

/**
 * The address that a port should use now.
 * @param home  where the member has last had peers on other hosts
 * @throws NoLink
 */
export async function addressFor(options: UdpNetworkOptions, home?: InterfaceAddress): Promise<InterfaceAddress> {
  const { interface: wanted, peers, address } = options
  const own = peers && ownPeer(peers, options)
  const family = familyOf((peers ? ((own ?? peers[0])?.address ?? wanted) : address) ?? '')
  if (wanted !== undefined && (await isDown(wanted, family))) throw new NoLink(linkProblemOf(wanted))
  const named = wanted ?? (own && canonical(own.address))
  if (named !== undefined) return chooseInterface(named, family)
  const remote = peers?.filter(({ address }) => !isLoopback(address)) ?? []
  if (remote.length > 0) return towards(remote)
  return home === undefined ? chooseInterface(undefined, family, peers === undefined) : nearest(home)
}

/**
 * Finds this process among the peers: the one with an address of this host and this member's port. An observer has no
 * listed port, and takes any such address that other hosts can reach.
 */
function ownPeer(peers: readonly Endpoint[], { port, isObserver }: UdpNetworkOptions): Endpoint | undefined {
  const addresses = interfaceAddresses()
  return peers.find(peer => {
    const address = hostOf(canonical(peer.address))
    const here = addresses.find(each => each.address === address)
    if (isObserver) return here?.loopback === false
    return peer.port === port && (here !== undefined || address.startsWith('127.'))
  })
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
  if (chosen !== undefined) return chosen
  throw new NoLink(
    `no link of this host reaches the peers: check the cable or the Wi-Fi, the switch, DHCP and ${remedies().showRoutes}`,
  )
}

/** The address that is most likely to reach the hosts that `home` has reached. */
async function nearest(home: InterfaceAddress): Promise<InterfaceAddress> {
  const routed = await defaultRouteInterface(home.family)
  const usable = interfaceAddresses().filter(at => at.family === home.family && (isLinkLocal(home) || !isLinkLocal(at)))
  const chosen =
    usable.find(at => isSameAddress(at, home)) ??
    usable.find(at => isOnNetwork(at.address, home)) ??
    usable.find(at => deviceOf(at) === deviceOf(home)) ??
    usable.find(at => deviceOf(at) === routed && at.isMulticast)
  if (chosen === undefined) throw new NoLink(linkProblemOf(home.name))
  return chosen
}
