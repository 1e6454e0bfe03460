import { createSocket, Socket } from 'node:dgram'
import { EventEmitter, once } from 'node:events'
import { DgramAsPromised } from 'dgram-as-promised'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import type { Endpoint } from '../../src/base/types.js'
import { ProbeSockets } from '../../src/node/sockets/probe-sockets.js'
import { freePort } from '../ports.js'
import { sockets } from './loopback.js'

const PROBE = Uint8Array.from([1, 2, 3])

let refusals: EventEmitter
let refused: Endpoint[]
let answers: number[][]
let probes: ProbeSockets
beforeEach(() => {
  refusals = new EventEmitter()
  refused = []
  answers = []
  probes = new ProbeSockets(
    { family: 4, address: '127.0.0.1' },
    endpoint => {
      refused.push(endpoint)
      refusals.emit('refused')
    },
    (bytes, from) => answers.push([...bytes, from.port]),
  )
})
afterEach(() => probes.close())

const until = async (isSo: () => boolean): Promise<void> => {
  while (!isSo()) await new Promise(resolve => setImmediate(resolve))
}

it('passes on the answer of the probed process', async () => {
  const socket = createSocket('udp4')
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const { port } = socket.address()
  socket.on('message', (_, from) => socket.send(Uint8Array.of(9), from.port, from.address))
  probes.probe({ address: '127.0.0.1', port }, PROBE)
  await until(() => answers.length > 0)
  expect(answers).toEqual([[9, port]])
  socket.close()
})

it('the first probe leaves once its socket is connected, the next one at once', async () => {
  const socket = createSocket('udp4')
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const to = { address: '127.0.0.1', port: socket.address().port }
  probes.probe(to, PROBE)
  const [first] = await once(socket, 'message')
  probes.probe(to, Uint8Array.from([4]))
  const [second] = await once(socket, 'message')
  expect([...first, ...second]).toEqual([1, 2, 3, 4])
  socket.close()
})

it('a probe to a port that no process uses is reported as refused', async () => {
  const socket = createSocket('udp4')
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const to = { address: '127.0.0.1', port: socket.address().port }
  socket.close()
  await once(socket, 'close')
  const hasRefused = once(refusals, 'refused')
  probes.probe(to, PROBE)
  await hasRefused
  expect(refused[0]).toEqual(to)
})

it('where the system hides refusals, a free port of this host is reported, and a silent process is not', async () => {
  const { emit } = Socket.prototype
  const hidden = vi.spyOn(Socket.prototype, 'emit').mockImplementation(function (this: Socket, ...args: unknown[]) {
    return (args[1] as NodeJS.ErrnoException)?.code === 'ECONNREFUSED' || Reflect.apply(emit, this, args)
  })
  onTestFinished(() => hidden.mockRestore())
  const [silent, dead] = [freePort(), freePort()].map(port => ({ address: '127.0.0.1', port }))
  const socket = createSocket('udp4').bind(silent)
  onTestFinished(() => void socket.close())
  await once(socket, 'listening')
  for (const to of [silent, dead]) probes.probe(to, PROBE)
  await once(refusals, 'refused')
  expect(refused).toEqual([dead])
})

it.runIf(process.platform === 'linux')(
  'a probe that cannot connect closes its socket, and the next probe opens a new one',
  async () => {
    const before = sockets()
    const opened = vi.spyOn(DgramAsPromised, 'createSocket')
    // The system refuses to connect to the broadcast address, because the socket lacks that permission.
    const to = { address: '255.255.255.255', port: 9 }
    await until(() => {
      probes.probe(to, PROBE)
      return opened.mock.calls.length === 3
    })
    opened.mockRestore()
    await until(() => sockets().length === before.length)
    expect(refused).toEqual([])
  },
)

it('a refusal counts for a port of this host only if that can be bound', async () => {
  const [walled, dead] = [freePort(), freePort()].map(port => ({ address: '127.0.0.1', port }))
  const socket = createSocket('udp4').bind(walled)
  onTestFinished(() => void socket.close())
  await once(socket, 'listening')
  // The system refuses all other senders on behalf of a connected socket, as a firewall would.
  socket.connect(freePort(), '127.0.0.1')
  await once(socket, 'connect')
  for (const to of [walled, dead]) probes.probe(to, PROBE)
  await once(refusals, 'refused')
  expect(refused).toEqual([dead])
})
