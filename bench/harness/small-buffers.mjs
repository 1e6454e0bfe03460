// For `node --import`: gives each UDP socket the largest receive buffer that Linux allows an ordinary user by default.
// The limit itself, net.core.rmem_max, holds for the whole machine, so a benchmark must not lower it.
import { Socket } from 'node:dgram'

const RECEIVE_BUFFER_BYTES = 208 << 10

const { bind, setRecvBufferSize } = Socket.prototype

Socket.prototype.setRecvBufferSize = function (bytes) {
  setRecvBufferSize.call(this, Math.min(bytes, RECEIVE_BUFFER_BYTES))
}

// With koffi, tutti sizes a socket itself, and then hands it to `bind`. It reads the size back afterwards.
Socket.prototype.bind = function (...args) {
  this.prependOnceListener('listening', () => this.setRecvBufferSize(RECEIVE_BUFFER_BYTES))
  return bind.apply(this, args)
}
