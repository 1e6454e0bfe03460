import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { constants, existsSync } from 'node:fs'
import { open, readdir, rename, symlink, unlink } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { TuttiError } from '../../base/errors.js'
import { isGone } from '../../log/disk.js'

/** The system's limit for the path of a socket, 104 on macOS and 108 on Linux, with a zero at the end. */
const SOCKET_PATH_BYTES_MAX = 103
const LOCK = /^lock-[0-9a-f]{16}$/
/** libuv's flag for a file that Windows shares with no other handle. Node.js passes it on, but does not export it. */
const UV_FS_O_EXLOCK = 0x10000000

/** How a file system refuses a socket. Linux answers EPERM for FAT and exFAT. */
const NO_SOCKETS = ['ENOTSUP', 'EOPNOTSUPP', 'EPERM']

/**
 * A socket accepts connections only on its own host, so a second host on a shared volume takes a live lock for dead,
 * and deletes it. The owner therefore changes a file only if it has seen its lock within this time. Whoever deletes a
 * lock waits twice as long before it reads the log.
 */
export const LOCK_LEASE_MS = 50

type Unlock = () => Promise<void>

export interface DirectoryLock {
  /** The name of its file in the directory. */
  readonly name: string
  /** Ends the lock. The end of the process does the same. */
  readonly unlock: Unlock
}

export const isLockName = (name: string): boolean => LOCK.test(name)

/**
 * Locks a directory for this process.
 *
 * @param fd  a descriptor of the directory
 * @throws TuttiError  ERR_TUTTI_LOG_LOCKED if another process, or another log in this one, has the lock
 */
export async function lockDirectory(path: string, fd: number): Promise<DirectoryLock> {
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
async function lockWithFile(path: string): Promise<DirectoryLock> {
  try {
    const file = await open(join(path, 'lock'), constants.O_RDWR | constants.O_CREAT | UV_FS_O_EXLOCK)
    return { name: 'lock', unlock: () => file.close() }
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
async function lockWithSocket(path: string, base: string, name: string): Promise<DirectoryLock> {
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
    const others = (await readdir(path)).filter(other => other !== name && isLockName(other))
    for (const other of others) await removeIfDead(path, base, other)
    if (others.length > 0) await delay(2 * LOCK_LEASE_MS)
  } catch (error) {
    await unlock()
    throw error
  }
  return { name, unlock }
}

async function removeIfDead(path: string, base: string, name: string): Promise<void> {
  const refusal = await refusalOf(join(base, name))
  if (refusal === 'EACCES') throw ofAnotherUser(path, name)
  // Any other error means that a process listens, for example one that is too busy to accept.
  if (refusal !== 'ECONNREFUSED' && refusal !== 'ENOENT') throw locked(path)
  await unlink(join(path, name)).catch(error => {
    if (error.code === 'EPERM') throw ofAnotherUser(path, name)
    ignoreMissing(error)
  })
}

async function listen(path: string): Promise<Unlock> {
  const server = createServer(socket => socket.destroy()).unref()
  // Without `exclusive`, the primary of a cluster would own the socket, and close it when the worker disconnects.
  // Without `writableAll`, another user would get EACCES, and could not tell that the owner is dead.
  await once(server.listen({ path, exclusive: true, writableAll: true }), 'listening')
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

/** The lock is from release 0.10 or earlier, or lies in a sticky directory. */
const ofAnotherUser = (path: string, name: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_LOG_LOCKED',
    `The log in ${path} has a lock of another user, which this process has no permission to check or remove. ` +
      `If no member uses the log, delete ${join(path, name)}.`,
  )

/** The code with which a socket refuses a connection, or undefined if it accepts one. */
function refusalOf(path: string): Promise<string | undefined> {
  return new Promise(resolve => {
    const socket = connect(path)
    socket.once('connect', () => {
      socket.destroy()
      resolve(undefined)
    })
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code))
  })
}

/** Another process may have removed the socket first, or the whole directory. */
function ignoreMissing(error: NodeJS.ErrnoException): void {
  if (!isGone(error)) throw error
}
