import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { BlockList, isIP, isIPv6 } from 'node:net'
import { constants, networkInterfaces } from 'node:os'
import { attempt, TuttiError } from '../../base/errors.js'
import { type AddressState, type IPv6Entry, readIPv6Table } from './ipv6-table.js'

export type Family = 4 | 6

/** One address of a network interface, to which a socket can be bound. */
export interface InterfaceAddress {
  readonly name: string
  readonly family: Family
  readonly address: string
  /** Index of the interface for IPv6, 0 for IPv4. */
  readonly scopeId: number
  readonly loopback: boolean
  /** The interface has a hardware address. Others, such as VPN tunnels, mostly carry no multicast. */
  readonly isMulticast: boolean
  /** The address with the length of its network, such as 10.0.0.1/24. */
  readonly network: string
}

export const LOOPBACK = '127.0.0.1'

const NO_HARDWARE = '00:00:00:00:00:00'
const GUEST_BRIDGE = /^(docker|br-[0-9a-f]{12}$|podman|cni|virbr|lx[cd]br|incusbr|vmnet|vboxnet|bridge1\d\d$)/

/** The addresses of this host, in the system's order. libuv omits the interfaces that have no carrier. */
export function interfaceAddresses(): InterfaceAddress[] {
  let indices: Map<string, number> | undefined
  // Node reports the index of an interface only with a link-local address.
  const indexOf = (name: string): number => {
    indices ??= new Map(readIPv6Table().map(entry => [entry.name, entry.index]))
    return indices.get(name) ?? 0
  }
  return Object.entries(listInterfaces()).flatMap(([name, addresses = []]) =>
    addresses.map(each => ({
      name,
      family: each.family === 'IPv6' ? (6 as const) : (4 as const),
      address: each.address,
      scopeId: each.family === 'IPv6' ? (addresses.find(({ scopeid }) => scopeid)?.scopeid ?? indexOf(name)) : 0,
      loopback: each.internal,
      isMulticast: !each.internal && each.mac !== NO_HARDWARE,
      network: each.cidr ?? each.address,
    })),
  )
}

function listInterfaces(): ReturnType<typeof networkInterfaces> {
  try {
    return networkInterfaces()
  } catch (cause) {
    // Node reports this number without its name, and with either sign.
    const errno = Math.abs((cause as NodeJS.ErrnoException).errno ?? 0)
    if (process.platform !== 'linux' || errno !== constants.errno.EAFNOSUPPORT) throw cause
    throw new TuttiError(
      'ERR_TUTTI_NETWORK',
      'This process may not list the network interfaces: add AF_NETLINK to `RestrictAddressFamilies` in its systemd ' +
        'unit, or allow netlink sockets in its sandbox.',
      { cause },
    )
  }
}

/** The interface whose network contains `address`; undefined if there is none. */
export const interfaceTo = (address: string): InterfaceAddress | undefined =>
  interfaceAddresses().find(at => isOnNetwork(address, at))

export function isOnNetwork(address: string, { family, network }: InterfaceAddress): boolean {
  const [base, length] = network.split('/')
  if (family !== familyOf(address) || length === undefined) return false
  const subnet = new BlockList()
  const type = family === 6 ? 'ipv6' : 'ipv4'
  subnet.addSubnet(base, Number(length), type)
  return subnet.check(hostOf(address), type)
}

/** Whether the interface leads to no other machine: loopback, or a bridge for containers or virtual machines. */
export const isHostOnly = ({ loopback, name }: InterfaceAddress): boolean => loopback || GUEST_BRIDGE.test(name)

/** Whether this host has an interface with that name or address, but its link is down or it awaits an address. */
export async function isDown(wanted: string, family: Family, all: InterfaceAddress[]): Promise<boolean> {
  const listed = all.filter(({ name, address }) => name === wanted || address === hostOf(wanted))
  if (isIP(wanted)) return listed.length === 0 && !isLoopback(wanted) && (await isOwn(hostOf(wanted)))
  if (listed.some(at => at.family === family || !isLinkLocal(at))) return false
  const devices = attempt(() => readFileSync('/proc/net/dev', 'utf8').split('\n')) ?? []
  return devices.some(line => line.trimStart().startsWith(`${wanted}:`))
}

/** Linux has no route to its own IPv6 address before it has checked the address, and that check needs a carrier. */
const isOwn = async (address: string): Promise<boolean> =>
  readIPv6Table().some(entry => canonical(entry.address) === address) || (await sourceFor(address)) === address

/**
 * Returns a function like `stateOf` for many addresses, which reads the system's table only once. That table has a line
 * for each container of the host.
 */
export function currentStates(): (at: InterfaceAddress) => AddressState {
  let unusable: IPv6Entry[] | undefined
  return ({ family, name, address }) => {
    if (family === 4) return 'usable'
    unusable ??= readIPv6Table().filter(entry => entry.state !== 'usable')
    return unusable.find(entry => entry.name === name && canonical(entry.address) === address)?.state ?? 'usable'
  }
}

/** Node also lists the IPv6 addresses that Linux is still checking, and those that another host has. */
export const stateOf = (at: InterfaceAddress): AddressState => currentStates()(at)

/** Omits a duplicate address if its interface has a substitute. Otherwise it stays, so that the member reports it. */
export function withoutDuplicates(addresses: readonly InterfaceAddress[]): InterfaceAddress[] {
  const stateNow = currentStates()
  const isUnique = (at: InterfaceAddress): boolean => stateNow(at) !== 'duplicate'
  const hasSubstitute = ({ name }: InterfaceAddress): boolean =>
    addresses.some(each => each.name === name && !isLinkLocal(each) && isUnique(each))
  return addresses.filter(at => isUnique(at) || !hasSubstitute(at))
}

/** Replaces a temporary or deprecated IPv6 address with a lasting one that reaches the same hosts in the same way. */
export function lasting(at: InterfaceAddress): InterfaceAddress {
  const entries = at.family === 6 ? readIPv6Table().filter(({ name }) => name === at.name) : []
  const entryOf = ({ address }: InterfaceAddress) => entries.find(entry => canonical(entry.address) === address)
  if (!entryOf(at)?.isTransient) return at
  const isLasting = (entry?: IPv6Entry): boolean => entry?.state === 'usable' && !entry.isTransient
  return interfaceAddresses().find(each => isLasting(entryOf(each)) && isOnNetwork(each.address, at)) ?? at
}

/** The name of the device. Linux lists an address with a label, such as eth0:1, as an interface of its own. */
export const deviceOf = ({ name }: InterfaceAddress): string => name.split(':', 1)[0]

export const isSameAddress = (a: InterfaceAddress, b: InterfaceAddress): boolean =>
  a.name === b.name && a.address === b.address

/**
 * The IP version for a group without an address: 6 if this host has no IPv4 network, and an IPv6 address that other
 * hosts can reach.
 */
export function familyOfHost(): Family {
  const networks = interfaceAddresses().filter(each => each.isMulticast)
  const isGlobal = ({ family, address }: InterfaceAddress) => family === 6 && !/^fe[89ab]/i.test(address)
  return networks.every(({ family }) => family === 6) && networks.some(isGlobal) ? 6 : 4
}

/**
 * Finds the address of a member that has named no interface: on the interface of the default route, if that carries
 * multicast; else on another one that does; else on loopback.
 * @param needsMulticast  false: the interface of the default route may be a tunnel
 */
export async function defaultInterface(family: Family, needsMulticast = true): Promise<InterfaceAddress> {
  const all = interfaceAddresses()
  const usable = all.filter(each => each.family === family)
  const name = await defaultRouteInterface(family)
  const suitable = withoutDuplicates(usable).filter(each => each.isMulticast || !needsMulticast)
  // An IPv6 interface has a link-local address too, which is valid on one link only.
  const rankOf = (at: InterfaceAddress): number => 2 * Number(isHostOnly(at)) + Number(isLinkLocal(at))
  const byReach = suitable.sort((a, b) => rankOf(a) - rankOf(b))
  const loopback = usable.find(each => each.loopback)
  const routed = byReach.find(each => each.name === name) ?? byReach.find(each => deviceOf(each) === name)
  const chosen = routed ?? (needsMulticast ? byReach[0] : undefined) ?? loopback
  if (chosen) return lasting(chosen)
  throw new TuttiError(
    'ERR_TUTTI_INTERFACE',
    `This host has no IPv${family} address: configure one, or use the other IP version. ${listing(all)}`,
  )
}

/** Finds an interface by its name or address among `all` addresses of this host. */
export function namedInterface(wanted: string, family: Family, all: InterfaceAddress[]): InterfaceAddress {
  const usable = all.filter(each => each.family === family)
  const plain = wanted.replace(/%.*$/, '')
  const named = withoutDuplicates(usable).find(each => each.name === wanted)
  const chosen = named ? lasting(named) : usable.find(each => each.address === plain)
  if (chosen) return chosen
  // The system lists only 127.0.0.1, but except on macOS all of 127.0.0.0/8 belongs to this host. So several members
  // can share a port.
  const lo = usable.find(each => each.loopback)
  if (family === 4 && lo && plain.startsWith('127.') && isIP(plain) === 4) return { ...lo, address: plain }
  throw new TuttiError('ERR_TUTTI_INTERFACE', whyNot(wanted, plain, family, all))
}

export const isLoopback = (address: string): boolean => address.startsWith('127.') || canonical(address) === '::1'

/** Whether the option `interface` names loopback. */
export const namesLoopback = (wanted: string | undefined): boolean =>
  wanted !== undefined &&
  (isLoopback(wanted) || interfaceAddresses().some(({ name, loopback }) => loopback && name === wanted))

/** Undefined if loopback is down, as in a new network namespace. */
export const loopbackInterface = (): InterfaceAddress | undefined =>
  interfaceAddresses().find(({ address }) => address === LOOPBACK)

export const isLinkLocal = ({ address }: InterfaceAddress): boolean => /^(fe[89ab]|169\.254\.)/i.test(address)

function whyNot(wanted: string, plain: string, family: Family, all: InterfaceAddress[]): string {
  const other = family === 4 ? 6 : 4
  if (all.some(each => each.address === plain))
    return `${wanted} is an IPv${other} address, but the group's address is IPv${family}: use the same IP version for both.`
  if (all.some(each => each.name === wanted))
    return `Interface ${wanted} has no IPv${family} address: give it one, or use an IPv${other} group address.`
  return `No network interface has the name or address "${wanted}". ${listing(all)}`
}

/** The address without its zone (`%eth0`), which differs between hosts. */
export const hostOf = (address: string): string => address.split('%', 1)[0]

/** The canonical text of an IPv6 address (RFC 5952), so that equal addresses are equal strings. */
export function canonical(address: string): string {
  const host = hostOf(address)
  // `URL` abbreviates the zeros by that rule.
  return isIPv6(host) ? new URL(`http://[${host}]`).hostname.slice(1, -1) + address.slice(host.length) : address
}

export function familyOf(address: string): Family {
  return isIPv6(address) ? 6 : 4
}

/** The interface as the zone of an IPv6 address. Windows accepts only its number. */
export const zoneOf = (at: InterfaceAddress): string => (process.platform === 'win32' ? String(at.scopeId) : at.name)

/** Adds the interface to an address that is valid only on one link, because IPv6 sockets need it. */
export function scoped(address: string, at: InterfaceAddress): string {
  return at.family === 6 && /^(fe[89ab]|ff.[12])/i.test(address) && !address.includes('%')
    ? `${address}%${zoneOf(at)}`
    : address
}

/** The name of the interface of the default route, if there is one. */
export async function defaultRouteInterface(family: Family): Promise<string | undefined> {
  if (process.platform !== 'linux') return routedInterface(family)
  try {
    return family === 4
      ? defaultOf(readFileSync('/proc/net/route', 'utf8'), 0, row => row[1] === '00000000' && row[7] === '00000000')
      : defaultOf(
          readFileSync('/proc/net/ipv6_route', 'utf8'),
          9,
          row => /^0+$/.test(row[0]) && row[1] === '00' && row[9] !== 'lo',
        )
  } catch {
    return routedInterface(family)
  }
}

/** Asks for the route to an address that is reserved for documentation. */
async function routedInterface(family: Family): Promise<string | undefined> {
  const networks = interfaceAddresses().filter(each => each.family === family && !each.loopback)
  const local = networks.length > 1 ? await sourceFor(family === 6 ? '2001:db8::1' : '203.0.113.1') : undefined
  // An isolated LAN has no default route.
  return networks.find(at => (local === undefined ? !isHostOnly(at) : at.address === local))?.name
}

/** The address from which the system sends to `host`; undefined without a route. Connecting a socket sends nothing. */
export async function sourceFor(host: string): Promise<string | undefined> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4')
  try {
    socket.connect(9, host)
    await once(socket, 'connect')
    return hostOf(socket.address().address)
  } catch {
    return undefined
  } finally {
    socket.close()
  }
}

function defaultOf(table: string, column: number, isDefault: (row: string[]) => boolean): string | undefined {
  const rows = table.split('\n').map(line => line.trim().split(/\s+/))
  return rows.find(row => row.length > column && isDefault(row))?.[column]
}

function listing(all: InterfaceAddress[]): string {
  return `Available: ${all.map(each => `${each.name} (${each.address})`).join(', ') || 'none'}.`
}
