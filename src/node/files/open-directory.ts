import { constants } from 'node:fs'
import { messageOf } from '../../base/errors.js'
import { isGone } from '../../log/disk.js'
import { lockDirectory } from './directory-lock.js'
import type { FileCalls } from './file-calls.js'

/** The directory of a log, as a process holds it. */
export interface OpenDirectory {
  /** Makes sure that the path leads to this directory. Rejects with ENOENT if it leads to none. */
  ensure(): Promise<void>
  sync(): Promise<void>
  close(): Promise<void>
}

interface Lock {
  readonly fd: number
  readonly dev: number
  readonly ino: number
  unlock(): Promise<void>
}

/** Opens a directory whose log another process may be writing. */
export async function openForReading(path: string, calls: FileCalls): Promise<OpenDirectory> {
  const fd = await calls.call('open', path, constants.O_DIRECTORY)
  return { ensure: async () => {}, sync: () => calls.call('fsync', fd), close: () => calls.call('close', fd) }
}

/**
 * A directory that no other member can use. If another program deletes it, `ensure` creates and locks a new one. To the
 * log, that looks as if only its files had been deleted.
 */
export class LockedDirectory implements OpenDirectory {
  readonly #path: string
  readonly #calls: FileCalls
  /** The last one is current. Earlier ones stay open, because a sync may be using them. */
  readonly #locks: Lock[]
  #ensuring: Promise<void> | undefined

  static async open(path: string, calls: FileCalls): Promise<LockedDirectory> {
    return new LockedDirectory(path, calls, await lock(path, calls))
  }

  private constructor(path: string, calls: FileCalls, first: Lock) {
    this.#path = path
    this.#calls = calls
    this.#locks = [first]
  }

  ensure(): Promise<void> {
    this.#ensuring ??= this.#ensure().finally(() => {
      this.#ensuring = undefined
    })
    return this.#ensuring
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
    const found = await this.#calls.call('stat', this.#path).catch(error => {
      if (!isGone(error)) throw error
    })
    if (found?.dev === held.dev && found.ino === held.ino) return
    try {
      await this.#calls.call('mkdir', this.#path, { recursive: true })
      this.#locks.push(await lock(this.#path, this.#calls))
    } catch (cause) {
      const reason = `the directory was deleted, and no new one can be used (${messageOf(cause)})`
      throw Object.assign(new Error(reason, { cause }), { code: 'ENOENT' })
    }
  }
}

async function lock(path: string, calls: FileCalls): Promise<Lock> {
  const fd = await calls.call('open', path, constants.O_DIRECTORY)
  try {
    const { dev, ino } = await calls.call('fstat', fd)
    return { fd, dev, ino, unlock: await lockDirectory(path, fd) }
  } catch (error) {
    await calls.call('close', fd)
    throw error
  }
}
