// Passes each datagram from one of two ports on loopback to the other, after a delay.
import { createSocket } from 'node:dgram'

const [delayMs, own, first, second] = process.argv.slice(2).map(Number)
const socket = createSocket('udp4', (frame, { port }) =>
  setTimeout(() => socket.send(frame, port === first ? second : first, '127.0.0.1'), delayMs),
)
socket.bind(own, '127.0.0.1', () => console.log('ready'))
