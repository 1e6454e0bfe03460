import { openUdpNetwork } from '../../src/node/network/udp-network.js'
import type { EchoSettings } from './settings.js'

const PACKET_BYTES = 132
/** Samples that are dropped because V8 has not compiled the code yet. */
const WARM_UP_SAMPLES = 500
/** After this time without an answer the packet counts as lost, and another is sent. */
const LOST_MS = 100

/** One end of the echo over bare UDP. */
async function main({ isMeasuring, samples, ...options }: EchoSettings): Promise<void> {
  const port = await openUdpNetwork(options)
  const packet = new Uint8Array(PACKET_BYTES)
  const ms: number[] = []
  let sentAtMs = 0
  const send = () => {
    sentAtMs = performance.now()
    port.multicast(packet, 0, packet.length)
  }
  const receive = () => {
    ms.push(performance.now() - sentAtMs)
    if (ms.length < samples + WARM_UP_SAMPLES) return send()
    clearInterval(lost)
    process.send!(ms.slice(WARM_UP_SAMPLES))
  }
  let lost: NodeJS.Timeout
  port.start({
    datagram: bytes => (isMeasuring ? receive() : port.multicast(bytes, 0, bytes.length)),
    failed: error => process.stderr.write(`echo: ${error.message}\n`),
    refused: () => {},
    overflowed: () => {},
  })
  process.on('message', () => {
    lost = setInterval(() => performance.now() - sentAtMs > LOST_MS && send(), LOST_MS)
    send()
  })
  process.on('disconnect', () => process.exit())
  process.send!('ready')
}

await main(JSON.parse(process.argv[2]))
