// One of two processes that multicast full packets through dgram, with a window and acknowledgements but no protocol.
// It has the commands of harness/member.ts, and counts each `bytes` of payload as a message.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'

const [GROUP, PORT] = ['239.77.9.1', 7000]
const WINDOW_PACKETS = 256
const ACK_PACKETS = WINDOW_PACKETS / 4
const { address, bytes } = JSON.parse(process.argv[2])
const packet = Buffer.alloc(1_400)
const counts = { sent: 0, acknowledged: 0, received: 0 }
let isSending = false

async function open(host) {
  const lookup = (name, _, done) => done(null, name, 4)
  const socket = createSocket({ type: 'udp4', recvBufferSize: 8 << 20, lookup })
  await Promise.all([once(socket, 'listening'), socket.bind(PORT, host)])
  return socket
}

function send() {
  for (; isSending && counts.sent - counts.acknowledged < WINDOW_PACKETS; counts.sent++) own.send(packet, PORT, GROUP)
}

const [own, shared] = await Promise.all([address, GROUP].map(open))
if (shared.getRecvBufferSize() < 1 << 20) throw new Error('a window must fit into the buffer: raise net.core.rmem_max')
own.setMulticastInterface(address)
own.setMulticastLoopback(false)
shared.addMembership(GROUP, address)
shared.on('message', (_, from) => {
  if (++counts.received % ACK_PACKETS === 0) own.send('ack', PORT, from.address)
})
own.on('message', () => {
  counts.acknowledged += ACK_PACKETS
  send()
})
process.on('disconnect', () => process.exit())
process.on('message', command => {
  if (command !== 'sample') {
    isSending = command === 'send'
    return send()
  }
  const { user, system } = process.cpuUsage()
  const payload = (counts.sent + counts.received) * packet.length
  const stats = { exclusions: 0, messagesOut: (counts.sent * packet.length) / bytes }
  process.send({ atMs: performance.now(), messages: payload / bytes, bytes: payload, cpuMicros: user + system, stats })
})
process.send('ready')
