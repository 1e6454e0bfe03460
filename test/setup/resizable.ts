import type { NetworkHandler, NetworkPort } from '../../src/base/ports.js'

/** Returns a function that changes the packet size of the port, as a real one does when its MTU changes. */
export function resizable(network: NetworkPort): (packetBytes: number) => void {
  const start = network.start.bind(network)
  let handler: NetworkHandler
  network.start = given => {
    handler = given
    start(given)
  }
  return packetBytes => {
    Object.assign(network, { packetBytes })
    handler.resized?.()
  }
}
