import { createSocket } from 'node:dgram'
import { attempt } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { type InterfaceAddress, scoped } from '../addresses/interfaces.js'
import { multicastInterface } from '../sockets/udp-socket.js'
import type { HostGuard } from './host-guard.js'

/** These knocks and their answers fit into the time for which a joiner looks for a group before it founds one. */
const QUICK_KNOCKS = 3
const QUICK_MS = 100
const SLOW_MS = 1_000

/**
 * Asks the network whether the group runs on other hosts: a few times, and then for as long as the member is joining.
 * The knocks have a socket of their own, so that no packet of the group can leave with their time to live.
 *
 * Errors of that socket are ignored. They mean that no other host can be reached, and the port reports a lost link.
 *
 * @returns a function that stops it
 */
export function startKnocking(guard: HostGuard, at: InterfaceAddress, group: Endpoint, ttl: number): () => void {
  const socket = createSocket(at.family === 6 ? 'udp6' : 'udp4').unref()
  let timer: NodeJS.Timeout | undefined
  const stop = (): void => {
    clearTimeout(timer)
    attempt(() => socket.close())
  }
  const knock = (count: number): void => {
    if (count > QUICK_KNOCKS && !guard.isJoining) return stop()
    socket.send(guard.knock, group.port, group.address, () => {})
    timer = setTimeout(knock, count < QUICK_KNOCKS ? QUICK_MS : SLOW_MS, count + 1).unref()
  }
  socket.on('error', () => {})
  socket.on('message', (bytes, from) => guard.isHere(from.address) || guard.onDropped(bytes, from))
  socket.bind({ address: scoped(at.address, at), port: 0, exclusive: true }, () =>
    attempt(() => {
      socket.setMulticastInterface(multicastInterface(at))
      socket.setMulticastTTL(ttl)
      socket.setMulticastLoopback(false)
      knock(1)
    }),
  )
  return stop
}
