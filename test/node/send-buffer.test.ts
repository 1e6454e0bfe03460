import { expect, onTestFinished, test } from 'vitest'
import { loadNative } from '../../src/node/sockets/native-socket.js'
import { SendBuffer } from '../../src/node/sockets/send-buffer.js'
import { openSocket } from '../../src/node/sockets/udp-socket.js'

const at = { name: 'lo', family: 4, address: '127.0.0.1', scopeId: 0, loopback: true } as const

test.each([true, false])('a send buffer is small only while that is wanted (FFI: %s)', async hasFfi => {
  const libc = hasFfi ? await loadNative() : undefined
  const socket = await openSocket({
    at,
    libc,
    address: at.address,
    port: 0,
    shared: false,
    receiveBufferBytes: 1 << 20,
  })
  onTestFinished(() => socket.close())
  const size = () => socket.promised.socket.getSendBufferSize()
  const usual = size()
  const buffer = new SendBuffer(socket)
  for (let second = 0; second < 3; second++) {
    buffer.keepSmall()
    buffer.tick()
    expect(size()).toBeLessThanOrEqual(1 << 17)
  }
  buffer.tick()
  expect(size()).toBe(usual)
})
