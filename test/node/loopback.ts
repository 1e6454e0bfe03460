import { readdirSync, readlinkSync } from 'node:fs'
import { interfaceAddresses } from '../../src/node/addresses/interfaces.js'
import { openUdpNetwork, type UdpNetworkOptions } from '../../src/node/network/udp-network.js'
import { freePort } from '../ports.js'
import type { PortPair } from './network-suite.js'

/** The name of the loopback interface. */
export const LOOPBACK = interfaceAddresses().find(({ loopback }) => loopback)!.name

/** Two ports of one group on loopback. */
export async function pairOf(options: Partial<UdpNetworkOptions>): Promise<PortPair> {
  const settings = { interface: '127.0.0.1', address: '239.77.3.1', port: freePort(), ...options }
  const [a, b] = await Promise.all([openUdpNetwork(settings), openUdpNetwork(settings)])
  return { a, b }
}

/** The sockets that this process has open. */
export function sockets(): string[] {
  const files = readdirSync('/proc/self/fd').flatMap(fd => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`)
    } catch {
      return [] // the descriptor of the directory itself, which is closed by now
    }
  })
  return files.filter(file => file.startsWith('socket:')).sort()
}
