import { constants } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { messageOf, TuttiError } from '../../base/errors.js'
import { isGone } from '../../log/disk.js'
import { isLogFile } from '../../log/segment.js'
import { type DirectoryLock, isLockName, LOCK_LEASE_MS, lockDirectory } from './directory-lock.js'
import { FileAccess, PRIVATE_DIRECTORY } from './file-access.js'
import type { FileCalls } from './file-calls.js'
import { createDirectory } from './new-directory.js'

/** A cleanup that has deleted the lock reaches the files of the log within this time. */
const CLEANUP_MS = 1_000

/** The directory of a log, as a process holds it. */
export interface OpenDirectory {
  readonly access: FileAccess
  /**
   * Makes sure that the path leads to this directory, and that this process still has the lock. Rejects with ENOENT if
   * the path leads to no directory, and with ERR_TUTTI_LOG_LOCKED if the lock is lost.
   */
  ensure(): Promise<void>
  /** Like `ensure`, but accepts a missing directory. Undefined if the lock has just been seen. */
  checkLock(): Promise<void> | undefined
  /** This process has deleted or renamed that file. */
  onRemoved(name: string): void
  sync(): Promise<void>
  close(): Promise<void>
}

interface Lock extends DirectoryLock {
  readonly fd: number
  readonly dev: number
  readonly ino: number
  readonly access: FileAccess
}

/** Opens a directory whose log another process may be writing. */
export async function openForReading(path: string, calls: FileCalls): Promise<OpenDirectory> {
  const fd = await calls.call('open', path, constants.O_DIRECTORY)
  return {
    access: new FileAccess(await calls.call('fstat', fd)),
    ensure: async () => {},
    checkLock: () => undefined,
    onRemoved() {},
    sync: () => calls.call('fsync', fd),
    close: () => calls.call('close', fd),
  }
}

/**
 * A directory that no other member can use. If another program deletes it, or deletes the lock together with files of
 * the log, `ensure` takes a new lock. To the log, that looks as if only its files had been deleted. If the lock alone
 * is gone, another member may have written the log meanwhile, so this one must never touch it again.
 */
export class LockedDirectory implements OpenDirectory {
  access: FileAccess
  readonly #path: string
  readonly #calls: FileCalls
  /** The last one is current. Earlier ones stay open, because a sync may be using them. */
  readonly #locks: Lock[]
  /** The segments and checkpoints that have been seen under the current lock, and should still be there. */
  readonly #files = new Set<string>()
  #ensuring: Promise<void> | undefined
  /** When the last check began that has ended. */
  #checkedAtMs = Number.NEGATIVE_INFINITY
  #loss: TuttiError | undefined

  static async open(path: string, calls: FileCalls): Promise<LockedDirectory> {
    return new LockedDirectory(path, calls, await lock(path, calls))
  }

  private constructor(path: string, calls: FileCalls, first: Lock) {
    this.#path = path
    this.#calls = calls
    this.#locks = [first]
    this.access = first.access
  }

  ensure(): Promise<void> {
    if (this.#loss !== undefined) return Promise.reject(this.#loss)
    const beginMs = performance.now()
    this.#ensuring ??= this.#ensure().finally(() => {
      this.#ensuring = undefined
      this.#checkedAtMs = beginMs
    })
    return this.#ensuring
  }

  checkLock(): Promise<void> | undefined {
    if (this.#loss === undefined && performance.now() - this.#checkedAtMs < LOCK_LEASE_MS) return undefined
    // Other errors, such as a lack of descriptors, say nothing about the lock. The open files can still be written.
    return this.ensure().catch(error => {
      if (error === this.#loss) throw error
    })
  }

  onRemoved(name: string): void {
    this.#files.delete(name)
  }

  sync(): Promise<void> {
    return this.#calls.call('fsync', this.#locks.at(-1)!.fd)
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#ensuring])
    for (const { fd, unlock } of this.#locks.splice(0)) {
      await unlock()
      await this.#calls.call('close', fd)
    }
  }

  async #ensure(): Promise<void> {
    const held = this.#locks.at(-1)
    // After `close`, the directory may have another owner.
    if (held === undefined) return
    let names = await this.#namesIn(held)
    if (names?.includes(held.name)) {
      for (const name of names) if (isLogFile(name)) this.#files.add(name)
      return
    }
    if (!this.#isCleanedUp(names) && !names!.some(isLockName)) {
      await delay(CLEANUP_MS)
      names = await this.#namesIn(held)
    }
    if (this.#isCleanedUp(names)) return this.#lockAgain()
    this.#loss = lockLost(this.#path)
    throw this.#loss
  }

  /**
   * Undefined if the path no longer leads to that directory. It lists the files, because a network file system answers
   * a question about one name from its cache.
   */
  async #namesIn(held: Lock): Promise<string[] | undefined> {
    try {
      const [calls, path] = [this.#calls, this.#path]
      const [{ dev, ino }, names] = await Promise.all([calls.call('stat', path), calls.call('readdir', path)])
      return dev === held.dev && ino === held.ino ? names : undefined
    } catch (error) {
      if (isGone(error)) return undefined
      throw error
    }
  }

  /** @param names  they lack this member's lock */
  #isCleanedUp(names: readonly string[] | undefined): boolean {
    if (names === undefined) return true
    return !names.some(isLockName) && !(names.some(isLogFile) && this.#files.isSubsetOf(new Set(names)))
  }

  async #lockAgain(): Promise<void> {
    try {
      await createDirectory(this.#calls, this.#path, PRIVATE_DIRECTORY)
      this.#locks.push(await lock(this.#path, this.#calls))
      this.access = this.#locks.at(-1)!.access
      this.#files.clear()
    } catch (cause) {
      const reason = `the directory was deleted, and no new one can be used (${messageOf(cause)})`
      throw Object.assign(new Error(reason, { cause }), { code: 'ENOENT' })
    }
  }
}

const lockLost = (path: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_LOG_LOCKED',
    `This member has lost its lock on the log in ${path}, and stops. A member on another host may share that ` +
      'directory, or another program has deleted the lock. Give each member a directory of its own, on a local disk.',
  )

async function lock(path: string, calls: FileCalls): Promise<Lock> {
  const fd = await calls.call('open', path, constants.O_DIRECTORY)
  try {
    const status = await calls.call('fstat', fd)
    return { fd, dev: status.dev, ino: status.ino, access: new FileAccess(status), ...(await lockDirectory(path, fd)) }
  } catch (error) {
    await calls.call('close', fd)
    throw error
  }
}
