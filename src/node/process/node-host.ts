import { readdirSync, readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import type { HostPort, Resident } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'

/** Where a system keeps the names of the local sockets of `node:net`. Node.js has no call that lists them. */
interface SocketNames {
  readonly prefix: string
  /** A text with the names of the sockets. */
  list(): string
  /** Whether a name stays when its process is killed. */
  readonly outlivesProcess?: true
}

const PIPES = '\\\\.\\pipe\\'
const BY_PLATFORM: Partial<Record<NodeJS.Platform, SocketNames>> = {
  // Abstract sockets belong to the network namespace, as the member's address does.
  linux: { prefix: '\0', list: () => readFileSync('/proc/net/unix', 'latin1') },
  win32: { prefix: PIPES, list: () => readdirSync(PIPES).join() },
}
/** Unlike `os.tmpdir()`, this folder is the same for all users. */
const FILES: SocketNames = { prefix: '/tmp/', list: () => readdirSync('/tmp').join(), outlivesProcess: true }

/** Registers a member as a local socket that accepts nothing. The system keeps it while the process is stopped. */
export class NodeHost implements HostPort {
  readonly #names = BY_PLATFORM[process.platform] ?? FILES
  /** By name. */
  readonly #sockets = new Map<string, Server>()

  register(keys: readonly string[], { address, port }: Endpoint, onError: (error: Error) => void): void {
    const names = keys.map(key => `tutti-${key}-${process.pid}-${port}-${address}`)
    for (const [name, socket] of this.#sockets) if (!names.includes(name) && this.#sockets.delete(name)) socket.close()
    // Without `exclusive`, the primary of a cluster would own the socket.
    const listen = (name: string): Server =>
      createServer(connection => connection.destroy())
        .on('error', onError)
        .listen({ path: this.#names.prefix + name, exclusive: true })
        .unref()
    for (const name of names) this.#sockets.getOrInsertComputed(name, listen)
  }

  residents(keys: readonly string[]): Resident[] {
    return [...this.#names.list().matchAll(/tutti-([0-9a-f]+)-(\d+)-(\d+)-([^\s,@]+)/g)]
      .filter(([, key]) => keys.includes(key))
      .map(([, , pid, port, address]) => ({ endpoint: { address, port: Number(port) }, pid: Number(pid) }))
      .filter(({ pid }) => !this.#names.outlivesProcess || exists(pid))
  }
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
