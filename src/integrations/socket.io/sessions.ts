import { performance } from 'node:perf_hooks'
import { type ClientSession, matches, type Target } from '../../services/machines/socket.io/command.js'
import type { HistoryEntry } from '../../services/machines/socket.io/entry.js'
import { copyValue, shareable } from '../../services/machines/socket.io/values.js'
import type { ServerCluster } from './cluster.js'
import type { Corkable } from './cork.js'
import type { Listening } from './listening.js'

/** A packet of Socket.IO. */
export interface SocketIoPacket {
  readonly type: number
  readonly data: readonly unknown[]
  readonly nsp?: string
  id?: number | undefined
}

/** The parts of a socket of this server that the adapter uses. */
export interface Socket {
  readonly id: string
  readonly pid: string | undefined
  readonly handshake: Readonly<Record<string, unknown>>
  readonly rooms: ReadonlySet<string>
  readonly data: unknown
  readonly acks: Map<number, unknown>
  readonly recovered: boolean
  readonly conn: Corkable & { close(discard?: boolean): void }
  readonly client: { writeToEngine(parts: readonly unknown[], options: object): void }
  packet(packet: SocketIoPacket, flags?: Target['flags']): void
  notifyOutgoingListeners(packet: SocketIoPacket): void
  once(event: 'disconnect', listener: () => void): unknown
  disconnect(): void
}

/** The server option `connectionStateRecovery`, with its defaults filled in. */
export interface Recovery {
  readonly maxDisconnectionDuration: number
}

/** The parts of a namespace that the adapter uses. */
export interface SocketNamespace {
  readonly name: string
  readonly sockets: ReadonlyMap<string, Socket>
  readonly server: Listening & {
    readonly _nsps: ReadonlyMap<string, { readonly adapter: unknown }>
    readonly encoder: { encode(packet: SocketIoPacket): unknown[] }
    readonly opts: { readonly connectionStateRecovery?: Recovery | undefined }
  }
  /** The number of the next acknowledgement. */
  _ids: number
  use(middleware: (socket: Socket, next: (error?: Error) => void) => void): unknown
  _onServerSideEmit(data: readonly unknown[]): void
}

/** A session with the events that its client has missed. */
export interface RestoredSession extends ClientSession {
  readonly rooms: string[]
  readonly missedPackets: unknown[][]
}

/** How long `restore` waits for the group. */
const TIMEOUT_MS = 5_000

/**
 * Saves the sessions of the clients of one namespace at all servers, so that a client can continue at any of them.
 * Sessions are saved while the client is connected, because a server that crashes cannot do it later.
 */
export class Sessions {
  readonly #nsp: SocketNamespace
  readonly #cluster: ServerCluster
  readonly #maxMs: number
  /** The ids of the connected sockets whose sessions are saved, by pid. */
  readonly #saved = new Map<string, string>()
  /** Ids of the sockets whose rooms have changed. */
  readonly #changed = new Set<string>()
  /** Ids of the sockets whose sessions have ended before the connection. */
  readonly #ended = new Set<string>()

  constructor(nsp: SocketNamespace, cluster: ServerCluster, { maxDisconnectionDuration }: Recovery) {
    this.#nsp = nsp
    this.#cluster = cluster
    this.#maxMs = maxDisconnectionDuration
  }

  /** Called when a socket has joined or left rooms. */
  onRoomsChanged(id: string): void {
    // Save in the next turn, because applications join rooms and set `socket.data` in the same one.
    if (this.#changed.size === 0) setImmediate(() => this.#save())
    this.#changed.add(id)
  }

  /** Saves all sessions again. */
  onRenewed(): void {
    for (const id of this.#nsp.sockets.keys()) this.onRoomsChanged(id)
  }

  /** Called when a client has lost its connection. */
  onLost(session: ClientSession): void {
    if (this.#ended.has(session.sid)) return
    this.#saved.delete(session.pid)
    this.#share(session, false)
  }

  /** Called when a socket has closed. Its session ends, unless `onLost` has kept it for recovery. */
  onClosed(id: string): void {
    this.#changed.delete(id)
    this.#ended.delete(id)
    const pid = this.#nsp.sockets.get(id)?.pid
    if (pid !== undefined && this.#saved.delete(pid))
      this.#cluster.send({ type: 'forget', nsp: this.#nsp.name, pid }, false)
  }

  /** Ends the session of a socket, so that its client cannot recover it. */
  end(id: string): void {
    this.#ended.add(id)
  }

  /**
   * Called when the client of a session has reconnected to any server. Closes the old socket if this server still has
   * it.
   */
  onMoved(pid: string): void {
    const id = this.#saved.get(pid)
    this.#saved.delete(pid)
    if (id !== undefined) this.#nsp.sockets.get(id)?.disconnect()
  }

  /** @throws Error if the session or some of the missed events are lost. The client then begins a new session */
  async restore(pid: string, offset: string): Promise<RestoredSession> {
    const { name } = this.#nsp
    // Once its own request is delivered, this server has every event that the client may have received.
    await this.#cluster.ready
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(() => reject(new Error('the group has not answered')), TIMEOUT_MS)
      this.#cluster.send({ type: 'restore', nsp: name, pid, request: 0 }, false, () => {
        clearTimeout(timer)
        resolve()
      })
    })
    const session = this.#cluster.history?.session(name, pid, this.#maxMs, performance.now(), this.#cluster.timeOfDay)
    const missed = /^\d+$/.test(offset) ? this.#cluster.history?.after(Number(offset)) : undefined
    if (session === undefined || missed === undefined) throw new Error('the session or its events are lost')
    const missedPackets = missed.flatMap(entry => eventsFor(session.rooms, name, entry))
    return { ...session, rooms: [...session.rooms], data: copyValue(session.data), missedPackets }
  }

  #save(): void {
    for (const id of this.#changed) {
      const socket = this.#nsp.sockets.get(id)
      if (socket?.pid === undefined || this.#ended.has(id)) continue
      this.#saved.set(socket.pid, id)
      const session = { sid: id, pid: socket.pid, rooms: [...socket.rooms], data: socket.data }
      this.#share(session, true)
    }
    this.#changed.clear()
  }

  #share({ sid, pid, rooms, data }: ClientSession, isConnected: boolean): void {
    const session = { sid, pid, rooms: namesOf(rooms), data: shareable(data, 'socket.data', this.#cluster.report) }
    const { timeOfDay } = this.#cluster
    this.#cluster.send({ type: 'save', nsp: this.#nsp.name, session, isConnected, timeOfDay }, false)
  }
}

/**
 * Returns the event of an entry with its offset as the last argument, or nothing if it is not addressed to these rooms.
 */
function eventsFor(rooms: readonly string[], nsp: string, entry: HistoryEntry): unknown[][] {
  const { command } = entry
  if (command?.type !== 'broadcast' || command.nsp !== nsp) return []
  const { to, data } = command
  return matches(to, rooms) ? [[...data, String(entry.token)]] : []
}

/**
 * Filters the rooms down to those that another server can identify. A socket can join any value, even one that its
 * client has sent.
 */
export const namesOf = (rooms: Iterable<string>): string[] =>
  [...rooms].filter(room => room === null || ['string', 'number', 'boolean'].includes(typeof room))
