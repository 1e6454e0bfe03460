import { once } from 'node:events'
import { createServer, type Server as HttpServer } from 'node:http'
import {
  type AddressInfo,
  connect as connectTcp,
  createServer as createTcpServer,
  type Socket as TcpSocket,
} from 'node:net'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { Server, type ServerOptions } from 'socket.io'
import { type Socket as Client, io as connect } from 'socket.io-client'
import type { Group } from 'tutti'
import type { Simulation } from 'tutti/sim'
import { type AdapterOptions, createAdapter } from 'tutti/socket.io'

const open: (() => unknown)[] = []

/** Closes the servers, clients and balancers of a test. */
export async function closeAll(): Promise<void> {
  for (const close of open.splice(0).reverse()) await close()
}

export const portOf = (server: { address(): unknown }): number => (server.address() as AddressInfo).port

/** A Socket.IO server on loopback. */
export async function serve(
  group: Group | Promise<Group>,
  options: AdapterOptions & Partial<ServerOptions> = {},
): Promise<{ readonly io: Server; readonly port: number }> {
  const { name, whenBlocked, ...others } = options
  const http: HttpServer = createServer()
  const io = new Server(http, { adapter: createAdapter(group, { name, whenBlocked }), ...others })
  http.listen(0, '127.0.0.1')
  await once(http, 'listening')
  open.push(() => {
    http.closeAllConnections()
    http.close()
  })
  return { io, port: portOf(http) }
}

/** A client, with the first arguments of the events 'x' that it has received. */
export function client(port: number, namespace = '/'): Client & { readonly log: unknown[] } {
  const socket = connect(`http://127.0.0.1:${port}${namespace}`, {
    transports: ['websocket'],
    reconnectionDelay: 10,
    forceNew: true,
  })
  const log: unknown[] = []
  socket.on('x', value => log.push(value))
  open.push(() => socket.close())
  return Object.assign(socket, { log })
}

/** Forwards connections to a server that can change, as a load balancer does. */
export async function balance(target: number): Promise<{ readonly port: number; move(target: number): void }> {
  const connections = new Set<TcpSocket>()
  let port = target
  const balancer = createTcpServer(from => {
    const to = connectTcp(port, '127.0.0.1')
    for (const socket of [from, to]) {
      connections.add(socket)
      socket.on('error', () => {})
    }
    from.pipe(to).pipe(from)
    from.on('close', () => to.destroy())
    to.on('close', () => from.destroy())
  })
  balancer.listen(0, '127.0.0.1')
  await once(balancer, 'listening')
  const cut = () => {
    for (const socket of connections) socket.destroy()
  }
  open.push(() => {
    cut()
    balancer.close()
  })
  return {
    port: portOf(balancer),
    move(target) {
      port = target
      cut()
    },
  }
}

/** Lets simulated time pass, and real connections work, until the condition holds. */
export async function until(sim: Simulation, condition: () => boolean): Promise<void> {
  const endMs = performance.now() + 20_000
  while (!condition()) {
    if (performance.now() > endMs) throw new Error(`never true: ${condition}`)
    await sim.run(20)
    await setTimeout(1)
  }
}

/** Lets both kinds of time pass until the promise settles. */
export async function settled<T>(sim: Simulation, promise: Promise<T>): Promise<T> {
  let isSettled = false
  const settle = () => {
    isSettled = true
  }
  promise.then(settle, settle)
  await until(sim, () => isSettled)
  return promise
}

/** Lets a healthy group and its clients in memory finish all that they have begun. */
export async function settle(sim: Simulation): Promise<void> {
  for (let round = 0; round < 4; round++) {
    await setImmediate()
    await sim.run(15)
  }
}
