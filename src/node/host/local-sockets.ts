// Local sockets with names that all processes on a host share. The system keeps a name, and accepts connections to it,
// while its process is stopped.
import { once } from 'node:events'
import { unlink } from 'node:fs/promises'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { NOTHING } from '../../base/async.js'

const LINE_LENGTH_MAX = 200
/** Any process on the host can connect, and each connection takes a descriptor. */
const CONNECTIONS_MAX = 512
const NOBODY_LISTENS = ['ENOENT', 'ECONNREFUSED']
/** The queue of a stopped process is full, or the socket is closed to this user. */
const SOMEBODY_LISTENS = ['EAGAIN', 'EBUSY', 'ETIMEDOUT', 'ECONNRESET', 'EACCES']

/** Unlike `os.tmpdir()`, this folder is the same for all users. */
export const FILES = '/tmp/'
export const PIPES = '\\\\.\\pipe\\'
/** Abstract sockets belong to the network namespace, as the member's address does. */
export const ABSTRACT = '\0'

export const socketPrefix = (): string =>
  process.platform === 'linux' ? ABSTRACT : process.platform === 'win32' ? PIPES : FILES

/** Holds a name, and tells each caller one line. A connection stays open for as long as that line is true. */
export class NamedSocket {
  readonly #server: Server
  readonly #connections = new Set<Socket>()
  #line: string

  /** Resolves to undefined if another socket has the name. */
  static async open(name: string, line: string): Promise<NamedSocket | undefined> {
    const socket = new NamedSocket(line)
    if (await socket.#listen(name)) return socket
    return (await removeIfDead(name)) && (await socket.#listen(name)) ? socket : undefined
  }

  private constructor(line: string) {
    this.#line = line
    // If a connection cannot be accepted, its caller takes this process for a stopped one, and waits.
    this.#server = createServer(connection => this.#answer(connection)).on('error', NOTHING)
    this.#server.unref().maxConnections = CONNECTIONS_MAX
  }

  tell(line: string): void {
    if (line !== this.#line) this.#hangUp()
    this.#line = line
  }

  close(): void {
    this.#server.close()
    this.#hangUp()
  }

  async #listen(name: string): Promise<boolean> {
    const prefix = socketPrefix()
    try {
      // Without `exclusive`, the primary of a cluster would own the socket. An abstract socket has no mode.
      const forAll = prefix !== ABSTRACT
      const options = { path: prefix + name, exclusive: true, readableAll: forAll, writableAll: forAll }
      await once(this.#server.listen(options), 'listening')
      return true
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false
      throw error
    }
  }

  #answer(connection: Socket): void {
    this.#connections.add(connection)
    connection.on('error', NOTHING).on('close', () => this.#connections.delete(connection))
    connection.unref().resume().write(`${this.#line}\n`)
  }

  #hangUp(): void {
    for (const connection of this.#connections) connection.destroy()
  }
}

/** A connection to a name, which learns whether a process has it, and what that process says. */
export class Inquiry {
  /** Resolves once the connection is made, or has failed. */
  readonly reached: Promise<void>
  /** Resolves once the line has come, or the connection has ended. */
  readonly answered: Promise<void>
  /** Whether no process has the name. */
  isVacant = false
  isOver = false
  /** Undefined for as long as the process does not run. */
  line: string | undefined
  /** The system has not said whether a process has the name. */
  failure: Error | undefined
  readonly #socket: Socket

  constructor(name: string) {
    const [reached, answered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    this.reached = reached.promise
    this.answered = answered.promise
    let text = ''
    const onEnd = (): void => {
      this.isOver = true
      reached.resolve()
      answered.resolve()
    }
    this.#socket = connect(socketPrefix() + name, reached.resolve).unref()
    this.#socket.on('close', onEnd).on('error', (error: NodeJS.ErrnoException) => {
      this.isVacant = NOBODY_LISTENS.includes(error.code!)
      if (!this.isVacant && !SOMEBODY_LISTENS.includes(error.code!)) this.failure = error
      onEnd()
    })
    this.#socket.on('data', chunk => {
      text += chunk
      if (text.length > LINE_LENGTH_MAX) return this.close()
      if (!text.endsWith('\n')) return
      this.line = text.trimEnd()
      answered.resolve()
    })
  }

  close(): void {
    this.#socket.destroy()
  }
}

/** A file outlives a process that is killed. Returns whether its name is free now. */
export async function removeIfDead(name: string): Promise<boolean> {
  if (socketPrefix() !== FILES) return false
  const inquiry = new Inquiry(name)
  await inquiry.reached
  inquiry.close()
  if (!inquiry.isVacant) return false
  // Only its owner can delete a file in that folder.
  return unlink(FILES + name).then(
    () => true,
    ({ code }) => code === 'ENOENT',
  )
}
