import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect as connectTo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { connect, nanos } from 'nats'
import { type ExportStream, jetStream, redisStream } from 'tutti/export'
import { vi } from 'vitest'
import { freePort } from '../../ports.js'

/** How long NATS remembers the IDs of messages: as short as possible. */
export const DUPLICATE_WINDOW_MS = 100

/** A client of a running server, as one member of a group has it. */
export interface Client {
  readonly stream: ExportStream
  /** The texts in the stream. */
  read(): Promise<string[]>
  close(): Promise<void>
}

/** A program that keeps streams. */
export interface Server {
  readonly program: string
  /** The example of the guide that uses it, and the variable that has the server's address. */
  readonly example: string
  readonly variable: string
  args(port: number, folder: string): string[]
  connect(url: string): Promise<Client>
}

export const redis: Server = {
  program: 'redis-server',
  example: 'export/redis.mjs',
  variable: 'REDIS_URL',
  args: (port, folder) => ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', folder, '--save', ''],
  async connect(url) {
    const client = new Redis(`redis://${url}`)
    return {
      stream: redisStream(client, 'orders'),
      read: async () => (await client.xrange('orders', '-', '+')).map(([, [, , , data]]) => data),
      close: async () => client.disconnect(),
    }
  },
}

export const nats: Server = {
  program: 'nats-server',
  example: 'export/jetstream.mjs',
  variable: 'NATS_URL',
  args: (port, folder) => ['-js', '-a', '127.0.0.1', '-p', `${port}`, '-sd', folder],
  async connect(url) {
    const connection = await connect({ servers: url })
    const { streams } = await connection.jetstreamManager()
    const create = () => streams.add({ name: 'ORDERS', subjects: ['orders'] })
    const { config } = await streams.info('ORDERS').catch(create)
    await streams.update('ORDERS', { ...config, duplicate_window: nanos(DUPLICATE_WINDOW_MS) })
    return {
      stream: jetStream(connection.jetstream(), 'orders'),
      async read() {
        const { state } = await streams.info('ORDERS')
        const numbers = Array.from({ length: state.messages }, (_, i) => state.first_seq + i)
        const messages = await Promise.all(numbers.map(seq => streams.getMessage('ORDERS', { seq })))
        return messages.map(message => message.string())
      },
      close: () => connection.close(),
    }
  },
}

export function isInstalled({ program }: Server): boolean {
  try {
    return execFileSync(program, ['--version']).length > 0
  } catch {
    return false
  }
}

/** A server on loopback, with its files in a folder of its own. */
export class RunningServer {
  readonly url: string
  readonly #process: ChildProcess
  readonly #folder: string

  private constructor(process: ChildProcess, port: number, folder: string) {
    this.#process = process
    this.url = `127.0.0.1:${port}`
    this.#folder = folder
  }

  static async start({ program, args }: Server): Promise<RunningServer> {
    const port = freePort()
    const folder = mkdtempSync(join(tmpdir(), 'tutti-export-'))
    const server = new RunningServer(spawn(program, args(port, folder), { stdio: 'ignore' }), port, folder)
    await vi.waitFor(() => reach(port), { timeout: 60_000, interval: 20 })
    return server
  }

  /** A stopped server keeps its connections, and answers nothing. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#process.kill(signal)
  }

  async stop(): Promise<void> {
    const closed = once(this.#process, 'close')
    this.#process.kill('SIGKILL')
    await closed
    rmSync(this.#folder, { recursive: true, force: true })
  }
}

/** Rejects if no server listens there yet. */
async function reach(port: number): Promise<void> {
  const socket = connectTo(port, '127.0.0.1')
  await once(socket, 'connect')
  socket.destroy()
}
