import { readFileSync } from 'node:fs'
import { attempt } from '../../base/errors.js'
import { binary, type NativeSocket } from '../sockets/native-socket.js'
import { deviceOf, type InterfaceAddress } from './interfaces.js'
import { routeMtu } from './route-mtu.js'

/** Each route costs two system calls a second, and the hosts of a large group share a few routes. */
const ROUTES_MAX = 32

/**
 * The largest IP packet that the interface and the routes to `hosts` allow; undefined if the system does not tell.
 * @param hosts  undefined: the hosts of the interface's own network
 */
export function readMtu(
  at: InterfaceAddress,
  native: NativeSocket | undefined,
  hosts: readonly string[] | undefined,
): number | undefined {
  if (process.platform !== 'linux') return undefined
  const mtu = interfaceMtu(at, native)
  // Without FFI, the system applies the MTU of a route itself, and sends fragments.
  if (mtu === undefined || native === undefined) return mtu
  const bytesOf = (address: string) => binary(native.libc, { family: at.family, address })
  const source = bytesOf(at.address)
  const destinations = hosts ? [...new Set(hosts)].slice(0, ROUTES_MAX).map(bytesOf) : [neighbourOf(source)]
  return Math.min(mtu, routeMtu(native.libc, at.family, source, destinations))
}

function interfaceMtu(at: InterfaceAddress, native: NativeSocket | undefined): number | undefined {
  const device = deviceOf(at)
  const ofDevice = native?.mtuOf(device)
  if (ofDevice !== undefined && at.family === 4) return ofDevice
  // A router can announce a smaller MTU for IPv6 than the device has. /sys comes last, because it may show the devices
  // of another network namespace.
  return readNumber(`/proc/sys/net/ipv6/conf/${device}/mtu`) ?? ofDevice ?? readNumber(`/sys/class/net/${device}/mtu`)
}

const readNumber = (path: string): number | undefined => attempt(() => Number(readFileSync(path, 'utf8'))) || undefined

/** The address that differs in the last bit, and so has the route of the network. */
const neighbourOf = (address: Uint8Array): Uint8Array => address.with(-1, address.at(-1)! ^ 1)
