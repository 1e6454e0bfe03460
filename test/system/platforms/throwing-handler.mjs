// Sends itself a datagram whose handler throws, as a broken invariant would. The process must fail.
import { openUdpNetwork } from '../../../build/src/node/network/udp-network.js'

const network = await openUdpNetwork({ interface: '127.0.0.1', port: 0, peers: [] })
network.start({
  datagram() {
    throw new Error('thrown by the handler')
  },
})
network.unicast(network.endpoint, new Uint8Array(8), 0, 8)
setTimeout(process.exit, 10_000, 0)
