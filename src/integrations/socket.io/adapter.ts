import { Adapter, type BroadcastOptions, type Session } from 'socket.io-adapter'
import { bound } from '../../base/async-scope.js'
import { type ClusterCommand, decodeCommand, type Target } from '../../services/machines/socket.io/command.js'
import { encodeValue, shareable } from '../../services/machines/socket.io/values.js'
import type { NamespaceAdapter, Received, ServerCluster } from './cluster.js'
import { corkFlushes } from './cork.js'
import { SocketOutbox } from './outbox.js'
import {
  namesOf,
  type RestoredSession,
  Sessions,
  type Socket,
  type SocketIoPacket,
  type SocketNamespace,
} from './sessions.js'

const FINAL_TEXT = 0x81
/** Engine.IO's packet type 'message', the character '4'. */
const MESSAGE = 0x34

type Broadcast = Extract<ClusterCommand, { type: 'broadcast' }>

/** A method of `Adapter` that its types declare private. */
interface Internals {
  apply(opts: BroadcastOptions, each: (socket: Socket) => void): void
}

/** The packet type of events. */
const EVENT = 2
/** The same timeout as in the other adapters of Socket.IO. */
const TIMEOUT_MS = 5_000
/** An answer is split into several messages at this size. */
const ANSWER_BYTES = 64 * 1024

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

/**
 * The adapter for one namespace of one server. A call selects and changes this server's sockets at once, and those of
 * the other servers when its command arrives there. Every server writes events in the total order: see `SocketOutbox`.
 */
export class TuttiAdapter extends Adapter implements NamespaceAdapter {
  readonly name: string
  readonly #nsp: SocketNamespace
  #cluster: ServerCluster
  /** Undefined if clients cannot recover their connections. */
  #sessions: Sessions | undefined
  readonly #outbox: SocketOutbox
  #isClosed = false

  constructor(nsp: SocketNamespace, cluster: ServerCluster) {
    super(nsp)
    this.name = nsp.name
    this.#nsp = nsp
    this.#cluster = cluster
    this.#outbox = new SocketOutbox(nsp, error => this.#cluster.report(error))
    this.enter(cluster)
    // A client that connected before the server has joined would miss packets.
    nsp.use(({ conn }, next) =>
      this.#cluster.ready.then(() => {
        // After a close, the client keeps its session and reconnects. After an error, it would not.
        if (this.#isClosed) conn.close()
        next()
      }, next),
    )
  }

  /** Serves the namespace in this cluster. A server that listens again after a close has a new one. */
  enter(cluster: ServerCluster): void {
    this.#cluster = cluster
    this.#isClosed = false
    const { connectionStateRecovery } = this.#nsp.server.opts
    if (connectionStateRecovery) this.#sessions = new Sessions(this.#nsp, cluster, connectionStateRecovery)
    cluster.add(this)
  }

  /** Number of malformed messages from other members that this server has dropped. */
  get malformed(): number {
    return this.#cluster.malformed
  }

  override close(): Promise<void> {
    this.#isClosed = true
    return this.#cluster.remove(this, this.#outbox.drained())
  }

  override async serverCount(): Promise<number> {
    // If this server could not join, other calls reject with the reason. Here, Socket.IO would leave a rejection
    // unhandled.
    await this.#cluster.ready.catch(() => {})
    return this.#cluster.servers.length
  }

  override broadcast(packet: SocketIoPacket, opts: BroadcastOptions): void {
    // An acknowledgement belongs to one connection, so such a `socket.emit` concerns no other server.
    this.#publish(packet, targetOf(opts), this.#select(opts), opts.flags?.local === true || packet.id !== undefined)
  }

  override broadcastWithAck(
    packet: SocketIoPacket,
    opts: BroadcastOptions,
    clientCountCallback: (clients: number) => void,
    ack: (response: unknown) => void,
  ): void {
    const to = targetOf(opts)
    const sockets = this.#select(opts)
    const request = this.#cluster.nextRequest()
    packet.id = this.#nsp._ids++
    this.#publish(packet, to, sockets, to.flags.local === true, request)
    const acknowledge = bound(ack)
    for (const { acks } of sockets) acks.set(packet.id, acknowledge)
    clientCountCallback(sockets.length)
    if (to.flags.local) {
      // Socket.IO waits for a count from every server, even for a local broadcast.
      void this.serverCount().then(servers => {
        for (let i = 1; i < servers; i++) clientCountCallback(0)
      })
      return
    }
    const counted = new Set<string>()
    // Each server answers with the number of its clients, and then with an array for each response.
    const answered = (value: unknown, server: string) => {
      if (Array.isArray(value)) return ack(value[0])
      if (counted.has(server)) return
      counted.add(server)
      clientCountCallback(Number(value ?? 0))
    }
    // Socket.IO reports the timeout to the application.
    this.#cluster.collect(request, to.flags.timeout ?? TIMEOUT_MS, bound(answered)).catch(() => {})
  }

  override addSockets(opts: BroadcastOptions, rooms: string[]): void {
    if (!opts.flags?.local) this.#cluster.send({ type: 'join', nsp: this.name, to: targetOf(opts), rooms }, true)
    super.addSockets(opts, rooms)
  }

  override delSockets(opts: BroadcastOptions, rooms: string[]): void {
    if (!opts.flags?.local) this.#cluster.send({ type: 'leave', nsp: this.name, to: targetOf(opts), rooms }, true)
    super.delSockets(opts, rooms)
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): void {
    if (!opts.flags?.local) this.#cluster.send({ type: 'disconnect', nsp: this.name, to: targetOf(opts), close }, true)
    super.disconnectSockets(opts, close)
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const to = targetOf(opts)
    if (to.flags.local) return super.fetchSockets(opts)
    const sockets: unknown[] = this.#select(opts)
    const request = this.#cluster.nextRequest()
    this.#cluster.send({ type: 'fetch', nsp: this.name, to, request }, false)
    await this.#cluster.collect(request, to.flags.timeout ?? TIMEOUT_MS, value => {
      if (Array.isArray(value)) sockets.push(...value)
    })
    return sockets
  }

  override serverSideEmit(packet: unknown[]): void {
    const ack = packet.at(-1)
    if (typeof ack !== 'function') return this.#cluster.send({ type: 'emit', nsp: this.name, data: packet }, true)
    const data = packet.slice(0, -1)
    const responses: unknown[] = []
    const request = this.#cluster.nextRequest()
    this.#cluster.send({ type: 'emit', nsp: this.name, data, request }, false)
    this.#cluster
      .collect(request, TIMEOUT_MS, value => {
        if (Array.isArray(value)) responses.push(value[0])
      })
      .then(
        () => ack(null, responses),
        error => ack(error, responses),
      )
  }

  override addAll(id: string, rooms: Set<string>): void {
    // A socket joins its own room at the moment when it connects.
    const socket = this.#nsp.sockets.get(id)
    if (socket !== undefined) corkFlushes(socket.conn)
    if (socket?.recovered) this.#outbox.onRecovered(socket)
    super.addAll(id, rooms)
    this.#sessions?.onRoomsChanged(id)
  }

  override del(id: string, room: string): void {
    super.del(id, room)
    this.#sessions?.onRoomsChanged(id)
  }

  override delAll(id: string): void {
    super.delAll(id)
    this.#sessions?.onClosed(id)
  }

  override persistSession(session: Session): void {
    const socket = this.#nsp.sockets.get(session.sid)
    if (socket !== undefined) this.#outbox.onLost(socket)
    this.#sessions?.onLost(session)
  }

  override async restoreSession(pid: string, offset: string): Promise<RestoredSession> {
    const restored = await this.#sessions!.restore(pid, offset)
    if (this.#isClosed) throw new Error('the server is closing')
    return restored
  }

  /** Applies a command to the sockets of this server. */
  deliver({ command, from, isOwn }: Received): void {
    if (command.type === 'restore') return this.#sessions?.onMoved(command.pid)
    if (isOwn) return
    switch (command.type) {
      case 'broadcast':
        return this.#broadcast(command, from)
      case 'join':
        return super.addSockets(optionsOf(command.to), [...command.rooms])
      case 'leave':
        return super.delSockets(optionsOf(command.to), [...command.rooms])
      case 'disconnect':
        return super.disconnectSockets(optionsOf(command.to), command.close)
      case 'fetch':
        return this.#describe(command.to, command.request, from)
      case 'emit':
        return this.#emitServerSide(command.data, command.request, from)
    }
  }

  /** Saves all sessions again, because the other servers have dropped them. */
  onRenewed(): void {
    this.#sessions?.onRenewed()
  }

  /** Closes the connections, so that clients notice that they have missed packets. They reconnect by themselves. */
  onMissed(): void {
    for (const { id, conn } of this.#nsp.sockets.values()) {
      this.#sessions?.end(id)
      conn.close(true)
    }
  }

  /** Writes the held events, because this server no longer waits for the group to order them. */
  onIsolated(): void {
    this.#outbox.flush()
  }

  #select(opts: BroadcastOptions): Socket[] {
    const sockets: Socket[] = []
    ;(this as unknown as Internals).apply(opts, socket => sockets.push(socket))
    return sockets
  }

  /** Sends an event of this server to these sockets and, unless it is local, to the other servers. */
  #publish(packet: SocketIoPacket, to: Target, sockets: readonly Socket[], isLocal: boolean, request?: number): void {
    const { id } = packet
    const bytes = this.#cluster.encode({ type: 'broadcast', nsp: this.name, to, data: packet.data, request })
    if (bytes === undefined) return
    // Decode the event from its bytes, because the application may change the data after its call.
    const write = (recipients: readonly Socket[]) => {
      if (recipients.length > 0) this.#write(recipients, decodeCommand(bytes) as Broadcast, id)
    }
    const isKept = !to.flags.volatile && id === undefined
    if (isLocal) this.#outbox.follow(sockets, bytes.length, write)
    else
      this.#cluster.sendEncoded(bytes, isKept, this.#outbox.hold(sockets, isKept ? to : undefined, bytes.length, write))
    for (const socket of sockets) socket.notifyOutgoingListeners(packet)
  }

  #write(sockets: readonly Socket[], { to, data }: Broadcast, id: number | undefined): void {
    // To recover its connection, a client presents the last argument of the last event as its offset.
    const hasOffset = this.#sessions !== undefined && id === undefined
    const packet = { type: EVENT, nsp: this.name, data: hasOffset ? [...data, String(this.#cluster.token)] : data, id }
    const { volatile, compress } = to.flags
    try {
      const parts = this.#nsp.server.encoder.encode(packet)
      const options = { preEncoded: true, volatile, compress, wsPreEncodedFrame: frameOf(parts) }
      for (const { client } of sockets) client.writeToEngine(parts, options)
    } catch (error) {
      // The call returned long ago, so the application could not catch an error from the parser.
      this.#cluster.report(error)
    }
  }

  /** Writes the event of another server. */
  #broadcast(command: Broadcast, from: string): void {
    const { to, data, ackId, request } = command
    if (request !== undefined) return this.#broadcastWithAck(to, data, request, from)
    const sockets = this.#select(optionsOf(to)).concat(this.#outbox.closing(to))
    if (sockets.length > 0) this.#write(sockets, command, ackId)
    for (const socket of sockets) socket.notifyOutgoingListeners({ type: EVENT, data })
  }

  /** Answers with the number of clients, and then with each of their responses. */
  #broadcastWithAck(to: Target, data: readonly unknown[], request: number, from: string): void {
    const packet: SocketIoPacket = { type: EVENT, data }
    let clients = 0
    let responses = 0
    const answer = (value: unknown) => this.#cluster.answer(from, { request, isLast: responses === clients, value })
    const count = (number: number) => {
      clients = number
      answer(number)
    }
    const ack = (response: unknown) => {
      responses++
      answer(response === undefined ? [] : [response])
    }
    super.broadcastWithAck(packet, optionsOf(to), count, ack)
    const forget = () => {
      for (const { acks } of this.#nsp.sockets.values()) acks.delete(packet.id!)
    }
    if (clients > 0) setTimeout(forget, to.flags.timeout ?? TIMEOUT_MS).unref()
  }

  /** Answers with descriptions of this server's sockets. */
  #describe(to: Target, request: number, from: string): void {
    const { report } = this.#cluster
    const part: unknown[] = []
    let bytes = 0
    for (const { id, handshake, rooms, data } of this.#select(optionsOf(to))) {
      const description = {
        id,
        // In some applications, the session store has circular references.
        handshake: {
          auth: {},
          ...(shareable({ ...handshake, sessionStore: undefined }, 'socket.handshake', report) as object),
        },
        rooms: namesOf(rooms),
        data: shareable(data, 'socket.data', report),
      }
      part.push(description)
      bytes += encodeValue(description).length
      if (bytes < ANSWER_BYTES) continue
      this.#cluster.answer(from, { request, isLast: false, value: part.splice(0) })
      bytes = 0
    }
    this.#cluster.answer(from, { request, isLast: true, value: part })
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
}

/**
 * The WebSocket frame (RFC 6455, 5.2) of an encoded packet, which all its recipients share. Socket.IO's own frames have
 * two buffers, and so take two writes. Undefined for binary data, which Engine.IO frames itself.
 */
function frameOf(parts: readonly unknown[]): [Buffer] | undefined {
  const [text] = parts
  if (parts.length !== 1 || typeof text !== 'string') return undefined
  const length = 1 + Buffer.byteLength(text)
  const headerBytes = length < 126 ? 2 : length < 65_536 ? 4 : 10
  const frame = Buffer.allocUnsafe(headerBytes + length)
  frame[0] = FINAL_TEXT
  if (headerBytes === 2) frame[1] = length
  else if (headerBytes === 4) {
    frame[1] = 126
    frame.writeUInt16BE(length, 2)
  } else {
    frame[1] = 127
    frame.writeBigUInt64BE(BigInt(length), 2)
  }
  frame[headerBytes] = MESSAGE
  frame.write(text, headerBytes + 1)
  return [frame]
}
