import { TuttiError } from '../../base/errors.js'
import { NetworkDecorator } from '../../base/network-decorator.js'
import type { NetworkHandler, NetworkPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { NoLink } from '../addresses/interface-choice.js'
import { isLoopback, loopbackInterface, namesLoopback } from '../addresses/interfaces.js'
import { openOnLoopback } from './loopback-network.js'
import { type MovingNetworkOptions, openMovingNetwork } from './moving-network.js'

/**
 * Opens the port of an observer with neither a secret nor `peers`. Its group may be on loopback or on the LAN.
 * @param loopbackAddress  the group's multicast address on loopback
 */
export async function openObserverNetwork(
  options: MovingNetworkOptions,
  loopbackAddress: string,
): Promise<NetworkPort> {
  if (loopbackInterface() === undefined) return openMovingNetwork(options)
  const loopback = await openOnLoopback({ ...options, address: loopbackAddress })
  if (namesLoopback(options.interface)) return loopback
  try {
    return new TwoNetworks(await openMovingNetwork(options), loopback)
  } catch (error) {
    if (!isOffline(error)) {
      await loopback.close()
      throw error
    }
    options.onLinkChanged?.(`only the members on loopback are asked, because the LAN is out of reach: ${error.message}`)
    return loopback
  }
}

const isOffline = (error: unknown): error is TuttiError =>
  error instanceof NoLink || (error instanceof TuttiError && error.code === 'ERR_TUTTI_NO_ROUTE')

class TwoNetworks extends NetworkDecorator {
  readonly #loopback: NetworkPort

  constructor(lan: NetworkPort, loopback: NetworkPort) {
    super(lan)
    this.#loopback = loopback
  }

  start(handler: NetworkHandler): void {
    this.inner.start(handler)
    this.#loopback.start(handler)
  }

  override multicast(bytes: Uint8Array, offset: number, length: number): void {
    this.#loopback.multicast(bytes, offset, length)
    // While the host has no LAN, that port is on loopback too.
    if (!isLoopback(this.inner.endpoint.address)) this.inner.multicast(bytes, offset, length)
  }

  override unicast(to: Endpoint, bytes: Uint8Array, offset: number, length: number): void {
    const port = isLoopback(to.address) ? this.#loopback : this.inner
    port.unicast(to, bytes, offset, length)
  }

  async close(): Promise<void> {
    await Promise.all([this.inner.close(), this.#loopback.close()])
  }
}
