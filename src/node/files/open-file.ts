import type { DiskFile } from '../../log/disk.js'
import type { FileCalls } from './file-calls.js'
import type { OpenDirectory } from './open-directory.js'

/** A file that is open for writing. */
export class OpenFile implements DiskFile {
  readonly #calls: FileCalls
  readonly #directory: Pick<OpenDirectory, 'checkLock'>
  /** -1 once the file is closed, because the system gives the number to another file. */
  #fd: number
  /** The last write has done the work of the next `sync`. */
  #isSynced = false
  /** The system reports lost data only once. `write` must not throw this, because its caller may try again. */
  #syncError: Error | undefined

  constructor(calls: FileCalls, directory: Pick<OpenDirectory, 'checkLock'>, fd: number) {
    this.#directory = directory
    this.#calls = calls
    this.#fd = fd
  }

  async write(pieces: readonly Uint8Array[], at: number, willSync = false): Promise<void> {
    // If the disk becomes full in the middle, the system writes a part and reports no error. The attempt to write the
    // rest does.
    let rest = pieces
    for (let offset = at; rest.length > 0;) {
      await this.#directory.checkLock()
      const { bytes, sync } = await this.#calls.write(this.#fd, rest, offset, willSync)
      this.#isSynced = sync !== undefined
      this.#syncError ??= sync?.error
      offset += bytes
      rest = behind(rest, bytes)
    }
  }

  async sync(): Promise<void> {
    if (this.#isSynced) this.#isSynced = false
    else await this.#calls.sync(this.#fd)
    if (this.#syncError !== undefined) throw this.#syncError
    // A member that has taken the directory meanwhile may not have seen these bytes.
    await this.#directory.checkLock()
  }

  async close(): Promise<void> {
    const fd = this.#fd
    this.#fd = -1
    if (fd >= 0) await this.#calls.call('close', fd)
  }
}

/** The pieces without their first `bytes` bytes. */
function behind(pieces: readonly Uint8Array[], bytes: number): readonly Uint8Array[] {
  let left = bytes
  let i = 0
  while (i < pieces.length && left >= pieces[i].length) left -= pieces[i++].length
  const rest = pieces.slice(i)
  if (left > 0) rest[0] = rest[0].subarray(left)
  return rest
}
