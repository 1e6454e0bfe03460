import { isIP } from 'node:net'
import { optionError } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { hostOf } from '../addresses/interfaces.js'
import type { HostGuard } from './host-guard.js'

export interface UdpNetworkOptions {
  /** Name or address of a network interface. Default: the interface of the default route, else loopback. */
  readonly interface?: string
  /** The group's multicast address, IPv4 or IPv6. Not used with `peers`. */
  readonly address?: string
  /** The group's port; with `peers`, the first port that this member tries (0: any). */
  readonly port: number
  /** Time to live of multicast packets. Default 1: they stay in the local network. */
  readonly ttl?: number
  /** For networks without multicast: the members' endpoints, by address. They may include this member's. */
  readonly peers?: readonly Endpoint[]
  /** Size of a full packet, unless the MTU is smaller. Default 1,400. */
  readonly packetBytes?: number
  /** Whether packets have a seal, for which even the smallest one needs room. Default: false. */
  readonly isSealed?: boolean
  /** Default 8 MiB. The system may grant less. */
  readonly receiveBufferBytes?: number
  /** Whether one system call may send or receive a train. Default: true, where the system supports it. */
  readonly trains?: boolean
  /** Whether the port only sends to the group, and receives unicasts alone. Default: false. */
  readonly isObserver?: boolean
  /**
   * With `peers`: whether the port must find each member itself, because no coordinator introduces them. Default:
   * false.
   */
  readonly findsEveryMember?: boolean
  /** Keeps the port on this host. Default: none, so it reaches any host. */
  readonly guard?: HostGuard | undefined
  /** Called with each datagram by which members without a secret say that they ignore this port. */
  readonly onRefusal?: (datagram: Uint8Array, from: Endpoint) => void
  readonly warn?: (message: string) => void
}

export const isMulticastAddress = (address: string): boolean =>
  isIP(hostOf(address)) !== 0 && /^(22[4-9]|23\d|ff[0-9a-f]{2}:)/i.test(address)

/** Throws for options with which no socket can be opened. */
export function checkUdpOptions({ address, port, peers, ttl, packetBytes }: UdpNetworkOptions): void {
  if (!peers && !isMulticastAddress(address ?? '')) {
    throw optionError(`\`address\` must be a multicast address such as 239.1.2.3 or ff15::1, not "${address}".`)
  }
  const portMin = peers ? 0 : 1
  if (!(Number.isInteger(port) && port >= portMin && port <= 65535)) {
    throw optionError(`\`port\` must be a whole number from ${portMin} to 65535, not ${port}.`)
  }
  if (!(ttl === undefined || (Number.isInteger(ttl) && ttl >= 0 && ttl <= 255))) {
    throw optionError(`\`ttl\` must be a whole number from 0 to 255, not ${ttl}.`)
  }
  if (!(packetBytes === undefined || (Number.isInteger(packetBytes) && packetBytes >= 64 && packetBytes <= 65507))) {
    throw optionError(`\`packetBytes\` must be a whole number from 64 to 65507, not ${packetBytes}.`)
  }
}
