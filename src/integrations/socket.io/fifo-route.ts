import type { Channel, Group } from 'tutti'
import { type ClusterCommand, decodeCommand, encodeCommand } from '../../services/machines/socket.io/command.js'
import { CommandQueue } from './command-queue.js'

export interface FifoListener {
  /** Receives a command from another server, or undefined if it is malformed. */
  onCommand(command: ClusterCommand | undefined, from: string): void
  report(error: unknown): void
}

const FIFO = { order: 'fifo', safe: false } as const

/** Carries commands between the servers that have `order: 'fifo'`, bypassing the sequencer and the history. */
export class FifoRoute {
  readonly #listener: FifoListener
  readonly #queue: CommandQueue
  /** Incarnations of the servers that are known to listen. */
  readonly #servers = new Set<string>()
  #channel: Channel | undefined

  constructor(listener: FifoListener) {
    this.#listener = listener
    this.#queue = new CommandQueue(([id, , bytes]) => this.#submit(id, bytes), listener.report)
  }

  /** The number of commands that have left the queue. */
  get sent(): number {
    return this.#queue.settled
  }

  open(group: Group, name: string): void {
    this.#channel = group.channel(`socket.io/${name}`)
    this.#channel.on('message', message => {
      const from = message.from.incarnation
      if (from === group.self.incarnation) return
      const command = decodeCommand(message.data)
      if (command?.type === 'open') this.#servers.add(from)
      else if (command?.type === 'close') this.#servers.delete(from)
      else this.#listener.onCommand(command, from)
    })
    this.#channel.on('view', ({ members }) => {
      const present = new Set(members.map(({ incarnation }) => incarnation))
      for (const server of this.#servers) if (!present.has(server)) this.#servers.delete(server)
    })
  }

  /** Commands wait for this call, because answers to them count only once this server knows the others. */
  resume(): void {
    this.#queue.resume()
  }

  /** Whether all of these servers listen on this route. */
  reaches(servers: Iterable<string>): boolean {
    const self = this.#channel?.self.incarnation
    for (const server of servers) if (server !== self && !this.#servers.has(server)) return false
    return true
  }

  /** Tells a server that has just entered the cluster that this one listens on this route. */
  greet(): void {
    this.send(encodeCommand({ type: 'open', nsp: '' }))
  }

  send(bytes: Uint8Array): void {
    this.#queue.add(bytes, false)
  }

  /** Resolves when the backlog has been sent. */
  async close(): Promise<void> {
    await new Promise<void>(resolve => this.#queue.add(encodeCommand({ type: 'close', nsp: '' }), false, resolve))
    this.#channel?.close()
  }

  async #submit(id: unknown, bytes: Uint8Array): Promise<void> {
    // Without a channel, this server could not join, and has reported that.
    await this.#channel?.send(bytes, FIFO)
    this.#queue.settle(id)
  }
}
