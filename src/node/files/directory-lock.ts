import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { constants, existsSync } from 'node:fs'
import { open, readdir, rename, symlink, unlink } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TuttiError } from '../../base/errors.js'
import { isGone } from '../../log/disk.js'

/** The system's limit for the path of a socket, 104 on macOS and 108 on Linux, with a zero at the end. */
const SOCKET_PATH_BYTES_MAX = 103
const LOCK = /^lock-[0-9a-f]{16}$/
/** libuv's flag for a file that Windows shares with no other handle. Node.js passes it on, but does not export it. */
const UV_FS_O_EXLOCK = 0x10000000

/** How a file system refuses a socket. Linux answers EPERM for FAT and exFAT. */
const NO_SOCKETS = ['ENOTSUP', 'EOPNOTSUPP', 'EPERM']

type Unlock = () => Promise<void>

/**
 * Locks a directory for this process. Returns a function that ends the lock; the end of the process does the same.
 *
 * @param fd  a descriptor of the directory
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED if another process, or another log in this one, has the lock
 */
export async function lockDirectory(path: string, fd: number): Promise<Unlock> {
  if (process.platform === 'win32') return lockWithFile(path)
  const name = `lock-${randomBytes(8).toString('hex')}`
  const isShort = (base: string): boolean => Buffer.byteLength(join(base, `${name}.new`)) <= SOCKET_PATH_BYTES_MAX
  if (isShort(path)) return lockWithSocket(path, path, name)
  // This short path needs no writable place for a link, which containers often lack.
  const descriptor = `/proc/self/fd/${fd}`
  if (process.platform === 'linux' && existsSync(descriptor)) return lockWithSocket(path, descriptor, name)
  const link = join(isShort(join(tmpdir(), name)) ? tmpdir() : '/tmp', name)
  await symlink(path, link)
  try {
    return await lockWithSocket(path, link, name)
  } finally {
    await unlink(link)
  }
}

/** Node.js has no Unix sockets on Windows. */
async function lockWithFile(path: string): Promise<Unlock> {
  try {
    const file = await open(join(path, 'lock'), constants.O_RDWR | constants.O_CREAT | UV_FS_O_EXLOCK)
    return () => file.close()
  } catch (error) {
    throw (error as NodeJS.ErrnoException).code === 'EBUSY' ? locked(path) : error
  }
}

/**
 * The lock is a Unix socket in the directory on which the owner listens. Each process that wants the lock first creates
 * a socket of its own, and then looks for others. So of two processes at least one sees the other and gives up. Names
 * are never used again, so the removal of a dead socket cannot hit a live one.
 *
 * @param base  a path of the same directory that is short enough for sockets
 */
async function lockWithSocket(path: string, base: string, name: string): Promise<Unlock> {
  const close = await listen(join(base, `${name}.new`)).catch(error => {
    throw NO_SOCKETS.includes(error.code) ? withoutSockets(path, error) : error
  })
  const unlock = async (): Promise<void> => {
    await unlink(join(path, name)).catch(ignoreMissing)
    await close()
  }
  try {
    // The socket gets its final name only now, because a socket on which no process listens yet looks dead.
    await rename(join(path, `${name}.new`), join(path, name))
    for (const other of await readdir(path)) {
      if (other === name || !LOCK.test(other)) continue
      if (await isAlive(join(base, other))) throw locked(path)
      await unlink(join(path, other)).catch(ignoreMissing)
    }
  } catch (error) {
    await unlock()
    throw error
  }
  return unlock
}

async function listen(path: string): Promise<Unlock> {
  const server = createServer(socket => socket.destroy()).unref()
  // Without `exclusive`, the primary of a cluster would own the socket, and close it when the worker disconnects.
  await once(server.listen({ path, exclusive: true }), 'listening')
  return () => new Promise(resolve => server.close(() => resolve()))
}

const withoutSockets = (path: string, cause: NodeJS.ErrnoException): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_LOG',
    `The log in ${path} cannot be locked, because no Unix socket can be created there (${cause.code}). ` +
      'Put the log on another file system. Windows drives in WSL, exFAT and some shared folders have no sockets.',
    { cause },
  )

const locked = (path: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_LOG_LOCKED',
    `Another member uses the log in ${path}: stop it, or give each member a directory of its own.`,
  )

/**
 * Whether a process listens on a socket. Errors other than these two mean that it does, for example as another user.
 */
function isAlive(path: string): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => {
      resolve(error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT')
    })
  })
}

/** Another process may have removed the socket first, or the whole directory. */
function ignoreMissing(error: NodeJS.ErrnoException): void {
  if (!isGone(error)) throw error
}
