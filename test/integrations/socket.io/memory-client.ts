import { EventEmitter } from 'node:events'
import type { Server } from 'socket.io'

const [CONNECT, DISCONNECT, EVENT, ACK] = [0, 1, 2, 3]

interface Packet {
  readonly type: number
  readonly id?: number
  readonly data?: unknown
}

/** Stands in for a connection of Engine.IO. */
class Connection extends EventEmitter {
  readonly protocol = 4
  readonly transport = { writable: true }
  readyState = 'open'

  write(data: unknown): void {
    if (this.readyState === 'open') this.emit('written', data)
  }

  close(): void {
    this.end('forced close')
  }

  end(reason: string): void {
    if (this.readyState !== 'open') return
    this.readyState = 'closed'
    queueMicrotask(() => this.emit('close', reason))
  }
}

/** Speaks Socket.IO's protocol to a real server without a network, so that a test controls all timing. */
export class MemoryClient {
  /** All that it has received: the arguments of events without their offsets, and a text for everything else. */
  readonly log: unknown[] = []
  readonly name: string
  readonly #nsp: string
  id = ''
  /** Undefined while it is disconnected. */
  server: Server | undefined
  #connection = new Connection()
  #pid: string | undefined
  #offset: unknown

  constructor(name: string, nsp = '/') {
    this.name = name
    this.#nsp = nsp
  }

  get socket() {
    return this.server?.of(this.#nsp).sockets.get(this.id)
  }

  connect(server: Server, auth: object = {}): this {
    const decoder = new server._parser.Decoder()
    decoder.on('decoded', packet => this.#receive(packet))
    this.server = server
    this.#connection = new Connection().on('written', data => decoder.add(data))
    this.#connection.on('close', () => {
      this.server = undefined
      this.log.push('closed')
    })
    if (server.engine === undefined) server.bind(Object.assign(new EventEmitter(), { close() {} }) as never)
    server.engine.emit('connection', this.#connection)
    this.#send({ type: CONNECT, data: { ...auth, name: this.name, pid: this.#pid, offset: this.#offset } })
    return this
  }

  /** Emits an event that asks for an acknowledgement. */
  request(...data: unknown[]): void {
    this.#send({ type: EVENT, id: 1, data })
  }

  loseConnection(): void {
    this.#connection.end('transport close')
  }

  #send(packet: Packet): void {
    for (const part of this.server?.encoder.encode({ ...packet, nsp: this.#nsp }) ?? [])
      this.#connection.emit('data', part)
  }

  #receive({ type, id, data }: Packet): void {
    if (type === CONNECT) {
      const { sid, pid } = data as { sid: string; pid?: string }
      this.log.push(sid === this.id ? 'recovered' : 'connected')
      this.id = sid
      this.#pid = pid
    } else if (type === DISCONNECT) {
      this.log.push('disconnected')
      this.#pid = undefined
      this.loseConnection()
    } else if (type === EVENT) {
      const args = data as unknown[]
      if (id !== undefined) queueMicrotask(() => this.#send({ type: ACK, id, data: [this.name] }))
      else if (this.#pid !== undefined && typeof args.at(-1) === 'string') this.#offset = args.pop()
      this.log.push(args)
    } else this.log.push(`${type === ACK ? 'ack' : 'error'} ${JSON.stringify(data)}`)
  }
}
