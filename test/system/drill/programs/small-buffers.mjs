// Imitates the usual net.core.rmem_max and wmem_max. They belong to the whole machine, so a namespace cannot set them.
import { subscribe } from 'node:diagnostics_channel'

const BUFFER_BYTES_MAX = 212_992

subscribe('udp.socket', ({ socket }) => {
  for (const size of ['RecvBufferSize', 'SendBufferSize']) {
    const set = socket[`set${size}`].bind(socket)
    socket[`set${size}`] = bytes => set(Math.min(bytes, BUFFER_BYTES_MAX))
    // A socket from koffi has its buffers already. Linux reports twice the size that was set.
    socket.once('listening', () => {
      if (socket[`get${size}`]() > 2 * BUFFER_BYTES_MAX) set(BUFFER_BYTES_MAX)
    })
  }
})
