// Socket.IO writes a broadcast within the call. Here it has to wait for its place in the total order, so whatever the
// application sends to one of its recipients afterwards has to wait too:
//
//   io.emit('a')          held until the group has ordered it
//   ack(), disconnect()   take effect at the server at once; their packets follow 'a'
//   another server's 'b'  ordered before 'a', so it is written at once
//
// Socket.IO offers adapters no hook for acknowledgements and disconnects, so the outbox wraps `socket.packet` and
// `socket.conn.close` of each recipient.
import { TuttiError } from 'tutti'
import { matches, type Target } from '../../services/machines/socket.io/command.js'
import { BACKLOG_BYTES_MAX, OVERHEAD_BYTES } from './command-queue.js'
import type { Socket, SocketNamespace } from './sessions.js'

/** The packet type that confirms a connection. */
const CONNECT = 0
/** How long a connection that the application has closed stays open for its held events. */
const LINGER_MS = 5_000

/** An event of this server that has not been written. */
interface Held {
  readonly recipients: Socket[]
  /** Undefined if clients cannot recover the event. */
  readonly to: Target | undefined
  readonly write: (recipients: readonly Socket[]) => void
  readonly afterWrite: (() => void)[]
  /** The memory that is free again once the event is written. */
  bytes: number
  isOrdered: boolean
  next?: Held | undefined
}

/** Keeps the packets of each socket of a namespace in the order of the application's calls. */
export class SocketOutbox {
  readonly #nsp: SocketNamespace
  readonly #report: (error: TuttiError) => void
  readonly #wrapped = new WeakSet<Socket>()
  /** The last held event of each socket that has one. */
  readonly #lastOf = new Map<Socket, Held>()
  /** The rooms of closed sockets that have held events, and whose clients can recover. */
  readonly #closing = new Map<Socket, readonly string[]>()
  #first: Held | undefined
  #last: Held | undefined
  #bytes = 0

  constructor(nsp: SocketNamespace, report: (error: TuttiError) => void) {
    this.#nsp = nsp
    this.#report = report
  }

  /** Holds an event until the returned function has been called, and all earlier events have been written. */
  hold(recipients: readonly Socket[], to: Target | undefined, bytes: number, write: Held['write']): () => void {
    const held: Held = { recipients: [], to, write, afterWrite: [], bytes: 0, isOrdered: false }
    for (const socket of recipients) this.#address(held, socket)
    if (this.#last === undefined) this.#first = held
    else this.#last.next = held
    this.#last = held
    this.#count(bytes)
    return () => {
      held.isOrdered = true
      while (this.#first?.isOrdered) this.#writeFirst(this.#first)
    }
  }

  /** Writes to each socket as soon as the events that are held for it now have been written. */
  follow(sockets: readonly Socket[], bytes: number, write: Held['write']): void {
    const batches = new Map<Held | undefined, Socket[]>()
    for (const socket of sockets) {
      const held = this.#lastOf.get(socket)
      if (batches.has(held)) batches.get(held)!.push(socket)
      else batches.set(held, [socket])
    }
    for (const [held, batch] of batches) {
      if (held === undefined) write(batch)
      else held.afterWrite.push(() => write(batch))
    }
    batches.delete(undefined)
    if (batches.size > 0) this.#count(bytes)
  }

  /** Resolves when the events that are held now have been written. */
  drained(): Promise<void> {
    return new Promise(resolve => (this.#last === undefined ? resolve() : this.#last.afterWrite.push(resolve)))
  }

  /** Writes all events without waiting for their order. */
  flush(): void {
    while (this.#first !== undefined) this.#writeFirst(this.#first)
  }

  /**
   * Adds a recovered socket to the held events. Its client was away when they were sent, and they are not in the
   * history yet.
   */
  onRecovered(socket: Socket): void {
    if (this.#wrapped.has(socket)) return
    this.#wrap(socket)
    const rooms = [...socket.rooms]
    for (let held = this.#first; held !== undefined; held = held.next)
      if (held.to !== undefined && !held.isOrdered && matches(held.to, rooms)) this.#address(held, socket)
  }

  /** Remembers the rooms of a closing socket, because its client may recover. */
  onLost(socket: Socket): void {
    if (this.#lastOf.has(socket)) this.#closing.set(socket, [...socket.rooms])
  }

  /** Closed sockets that still need another server's event, because the offset of a held one would skip it. */
  closing(to: Target): Socket[] {
    if (this.#closing.size === 0) return []
    return [...this.#closing].flatMap(([socket, rooms]) => (matches(to, rooms) ? [socket] : []))
  }

  /** Counts a packet that has begun to wait. It is written with the last held event at the latest. */
  #count(bytes: number): void {
    if (this.#last === undefined) return
    this.#last.bytes += bytes + OVERHEAD_BYTES
    this.#bytes += bytes + OVERHEAD_BYTES
    if (this.#bytes <= BACKLOG_BYTES_MAX) return
    this.flush()
    const why =
      "256 MiB of Socket.IO events were waiting for their order, so this server's clients have received them without " +
      'it. Check whether the group is blocked, for example with `tutti top`'
    this.#report(new TuttiError('ERR_TUTTI_OVERFLOW', why))
  }

  #address(held: Held, socket: Socket): void {
    if (!this.#wrapped.has(socket)) this.#wrap(socket)
    held.recipients.push(socket)
    this.#lastOf.set(socket, held)
  }

  #writeFirst(held: Held): void {
    this.#first = held.next
    this.#bytes -= held.bytes
    if (held.next === undefined) this.#last = undefined
    held.write(held.recipients)
    for (const run of held.afterWrite) run()
    for (const socket of held.recipients) {
      if (this.#lastOf.get(socket) !== held) continue
      this.#lastOf.delete(socket)
      this.#closing.delete(socket)
    }
  }

  #wrap(socket: Socket): void {
    this.#wrapped.add(socket)
    const send = socket.packet.bind(socket)
    socket.packet = (packet, flags = {}) => {
      const held = this.#lastOf.get(socket)
      if (held === undefined || packet.type === CONNECT) return send(packet, flags)
      // The application may change the data after its call, and reuse its buffers.
      const parts = this.#nsp.server.encoder
        .encode({ ...packet, nsp: this.#nsp.name })
        .map(part => (part instanceof Uint8Array ? Buffer.from(part) : part))
      held.afterWrite.push(() => socket.client.writeToEngine(parts, { ...flags, compress: flags.compress !== false }))
      this.#count(parts.reduce((sum: number, part) => sum + lengthOf(part), 0))
    }
    const waits = waitsOf(socket.conn)
    const wait: Wait = done => this.follow([socket], 0, done)
    waits.add(wait)
    socket.once('disconnect', () => wait(() => waits.delete(wait)))
  }
}

/** A part of an encoded packet is text or binary data. */
const lengthOf = (part: unknown): number =>
  typeof part === 'string' ? part.length : ((part as Partial<ArrayBuffer>).byteLength ?? 0)

/** Calls back when the events that are held for a socket have been written. */
type Wait = (done: () => void) => void

const WAITS = new WeakMap<Socket['conn'], Set<Wait>>()

/**
 * Returns what closing the connection has to wait for. A connection outlives its sockets in the various namespaces, so
 * it is wrapped only once.
 */
function waitsOf(conn: Socket['conn']): Set<Wait> {
  const known = WAITS.get(conn)
  if (known !== undefined) return known
  const waits = new Set<Wait>()
  WAITS.set(conn, waits)
  const close = conn.close.bind(conn)
  conn.close = discard => {
    let left = waits.size
    if (discard || left === 0) return close(discard)
    const timer = setTimeout(close, LINGER_MS).unref()
    for (const wait of [...waits])
      wait(() => {
        if (--left > 0) return
        clearTimeout(timer)
        close()
      })
  }
  return waits
}
