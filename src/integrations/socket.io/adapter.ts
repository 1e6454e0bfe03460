import { Adapter, type BroadcastOptions, type Session } from 'socket.io-adapter'
import type { Cluster, Namespace, Received } from './cluster.js'
import type { Command, Target } from './command.js'
import { type Restored, Sessions, type Socket, type SocketNamespace } from './sessions.js'

/** A packet of Socket.IO. Applications send events only. */
interface Packet {
  readonly type: number
  readonly data: readonly unknown[]
  id?: number
}

/** The packet type of events. */
const EVENT = 2
/** As in the other adapters of Socket.IO. */
const TIMEOUT_MS = 5_000
/** Sockets in one message of an answer. */
const SOCKETS_MAX = 100

const targetOf = ({ rooms, except, flags }: BroadcastOptions): Target => ({
  rooms: [...rooms],
  except: [...(except ?? [])],
  flags: flags ?? {},
})

const optionsOf = ({ rooms, except, flags }: Target): BroadcastOptions => ({
  rooms: new Set(rooms),
  except: new Set(except),
  flags,
})

/** The adapter of one namespace of one server. It sends each command to the cluster, and applies it when it arrives from there. */
export class TuttiAdapter extends Adapter implements Namespace {
  readonly name: string
  readonly #nsp: SocketNamespace
  readonly #cluster: Cluster
  /** Undefined if clients cannot recover their connections. */
  readonly #sessions: Sessions | undefined

  constructor(nsp: SocketNamespace, cluster: Cluster) {
    super(nsp)
    this.name = nsp.name
    this.#nsp = nsp
    this.#cluster = cluster
    const { connectionStateRecovery } = nsp.server.opts
    if (connectionStateRecovery) this.#sessions = new Sessions(nsp, cluster, connectionStateRecovery)
    cluster.add(this)
    // A client that is connected before the server would miss packets.
    nsp.use((_, next) => cluster.ready.then(() => next(), next))
  }

  /** Number of malformed messages from other members that this server has dropped. */
  get malformed(): number {
    return this.#cluster.malformed
  }

  override close(): Promise<void> {
    return this.#cluster.remove(this)
  }

  override async serverCount(): Promise<number> {
    // If this server could not join, other calls reject with the reason. Socket.IO would not handle it here.
    await this.#cluster.ready.catch(() => {})
    return this.#cluster.servers.length
  }

  override broadcast(packet: Packet, opts: BroadcastOptions): void {
    const to = targetOf(opts)
    if (to.flags.local) return super.broadcast(packet, opts)
    // Acknowledgements return to the server that has sent the packet, so they do not survive the connection.
    const isKept = !to.flags.volatile && packet.id === undefined
    this.#send({ type: 'broadcast', nsp: this.name, to, data: packet.data, ackId: packet.id }, isKept)
  }

  override broadcastWithAck(
    packet: Packet,
    opts: BroadcastOptions,
    clientCountCallback: (clients: number) => void,
    ack: (response: unknown) => void,
  ): void {
    const to = targetOf(opts)
    if (to.flags.local) return super.broadcastWithAck(packet, opts, clientCountCallback, ack)
    const { data } = packet
    const counted = new Set<string>()
    // Each server answers with the number of its clients, and then with an array for each response.
    const answered = (value: unknown, server: string) => {
      if (Array.isArray(value)) return ack(value[0])
      if (counted.has(server)) return
      counted.add(server)
      clientCountCallback(Number(value ?? 0))
    }
    const commandOf = (request: number) => ({ type: 'broadcast', nsp: this.name, to, data, request }) as const
    // Socket.IO reports the timeout to the application.
    this.#cluster.ask('all', to.flags.timeout ?? TIMEOUT_MS, commandOf, answered).catch(() => {})
  }

  override addSockets(opts: BroadcastOptions, rooms: string[]): void {
    if (opts.flags?.local) return super.addSockets(opts, rooms)
    this.#send({ type: 'join', nsp: this.name, to: targetOf(opts), rooms }, true)
  }

  override delSockets(opts: BroadcastOptions, rooms: string[]): void {
    if (opts.flags?.local) return super.delSockets(opts, rooms)
    this.#send({ type: 'leave', nsp: this.name, to: targetOf(opts), rooms }, true)
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): void {
    if (opts.flags?.local) return super.disconnectSockets(opts, close)
    this.#send({ type: 'disconnect', nsp: this.name, to: targetOf(opts), close }, true)
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const to = targetOf(opts)
    if (to.flags.local) return super.fetchSockets(opts)
    const sockets: unknown[] = []
    const commandOf = (request: number) => ({ type: 'fetch', nsp: this.name, to, request }) as const
    await this.#cluster.ask('all', to.flags.timeout ?? TIMEOUT_MS, commandOf, value => {
      if (Array.isArray(value)) sockets.push(...value)
    })
    return sockets
  }

  override serverSideEmit(packet: unknown[]): void {
    const ack = packet.at(-1)
    if (typeof ack !== 'function') return this.#send({ type: 'emit', nsp: this.name, data: packet }, true)
    const data = packet.slice(0, -1)
    const responses: unknown[] = []
    const commandOf = (request: number) => ({ type: 'emit', nsp: this.name, data, request }) as const
    this.#cluster
      .ask('others', TIMEOUT_MS, commandOf, value => {
        if (Array.isArray(value)) responses.push(value[0])
      })
      .then(
        () => ack(null, responses),
        error => ack(error, responses),
      )
  }

  override addAll(id: string, rooms: Set<string>): void {
    super.addAll(id, rooms)
    this.#sessions?.changed(id)
  }

  override del(id: string, room: string): void {
    super.del(id, room)
    this.#sessions?.changed(id)
  }

  override delAll(id: string): void {
    super.delAll(id)
    this.#sessions?.closed(id)
  }

  override persistSession(session: Session): void {
    this.#sessions?.lost(session)
  }

  override restoreSession(pid: string, offset: string): Promise<Restored> {
    return this.#sessions!.restore(pid, offset)
  }

  /** See Namespace. */
  deliver({ command, from, isOwn, token }: Received): void {
    switch (command.type) {
      case 'broadcast':
        return this.#broadcast(command, from, token)
      case 'join':
        return super.addSockets(optionsOf(command.to), [...command.rooms])
      case 'leave':
        return super.delSockets(optionsOf(command.to), [...command.rooms])
      case 'disconnect':
        return super.disconnectSockets(optionsOf(command.to), command.close)
      case 'fetch':
        return void this.#describe(command.to, command.request, from, isOwn)
      case 'emit':
        if (!isOwn) this.#emitServerSide(command.data, command.request, from)
        return
      case 'restore':
        this.#sessions?.moved(command.pid)
        return this.#cluster.answer(from, { request: command.request, isLast: true })
    }
  }

  /** See Namespace. */
  renewed(): void {
    this.#sessions?.renewed()
  }

  /** Closes the connections, so that clients notice that they have missed packets. They connect again by themselves. See Namespace. */
  missed(): void {
    for (const { id, conn } of this.#nsp.sockets.values()) {
      this.#sessions?.end(id)
      conn.close()
    }
  }

  #broadcast({ to, data, ackId, request }: Extract<Command, { type: 'broadcast' }>, from: string, token: number): void {
    if (request !== undefined) return this.#broadcastWithAck(to, data, request, from)
    // The client returns the last argument of the last event when it recovers its connection.
    const hasOffset = this.#sessions !== undefined && ackId === undefined
    super.broadcast({ type: EVENT, data: hasOffset ? [...data, String(token)] : data, id: ackId }, optionsOf(to))
  }

  /** Answers with the number of clients, and then with each of their responses. */
  #broadcastWithAck(to: Target, data: readonly unknown[], request: number, from: string): void {
    const packet: Packet = { type: EVENT, data }
    let clients = 0
    let responses = 0
    const answer = (value: unknown) => this.#cluster.answer(from, { request, isLast: responses === clients, value })
    const count = (number: number) => {
      clients = number
      answer(number)
    }
    const ack = (response: unknown) => {
      responses++
      answer([response])
    }
    super.broadcastWithAck(packet, optionsOf(to), count, ack)
    const forget = () => {
      for (const { acks } of this.#nsp.sockets.values()) acks.delete(packet.id!)
    }
    if (clients > 0) setTimeout(forget, to.flags.timeout ?? TIMEOUT_MS).unref()
  }

  /** Answers with the sockets of this server: itself with the sockets, others with their descriptions. */
  async #describe(to: Target, request: number, from: string, isOwn: boolean): Promise<void> {
    const sockets: Socket[] = await super.fetchSockets(optionsOf(to))
    let at = 0
    do {
      const part = sockets.slice(at, at + SOCKETS_MAX)
      at += SOCKETS_MAX
      this.#cluster.answer(from, { request, isLast: at >= sockets.length, value: isOwn ? part : part.map(describe) })
    } while (at < sockets.length)
  }

  #emitServerSide(data: readonly unknown[], request: number | undefined, from: string): void {
    if (request === undefined) return this.#nsp._onServerSideEmit(data)
    let isAnswered = false
    const ack = (response: unknown) => {
      if (isAnswered) return
      isAnswered = true
      this.#cluster.answer(from, { request, isLast: true, value: [response] })
    }
    this.#nsp._onServerSideEmit([...data, ack])
  }

  #send(command: Command, isKept: boolean): void {
    void this.#cluster.send(command, isKept)
  }
}

/** The session store of some applications contains itself. */
const describe = ({ id, handshake, rooms, data }: Socket) => ({
  id,
  handshake: { ...handshake, sessionStore: undefined },
  rooms: [...rooms],
  data,
})
