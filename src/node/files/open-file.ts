import { sep } from 'node:path'
import type { DiskFile, FileCheck, FileLoss } from '../../log/disk.js'
import type { FileCalls, PathCheck } from './file-calls.js'
import type { OpenDirectory } from './open-directory.js'

/** A file that is open for writing. */
export class OpenFile implements DiskFile {
  readonly #calls: FileCalls
  readonly #directory: Pick<OpenDirectory, 'checkLock'>
  readonly #directoryPath: string
  /** -1 once the file is closed, because the system gives the number to another file. */
  #fd: number
  /** Present if the last write has done the work of the next `sync`, for the file of that name. */
  #synced: { readonly name: string; readonly loss: FileLoss | undefined } | undefined
  /** The system reports lost data only once. `write` must not throw this, because its caller may try again. */
  #syncError: Error | undefined

  constructor(calls: FileCalls, directory: Pick<OpenDirectory, 'checkLock'>, directoryPath: string, fd: number) {
    this.#directoryPath = directoryPath
    this.#directory = directory
    this.#calls = calls
    this.#fd = fd
  }

  async write(pieces: readonly Uint8Array[], at: number, check?: FileCheck): Promise<void> {
    // If the disk becomes full in the middle, the system writes a part and reports no error. The attempt to write the
    // rest does.
    let rest = pieces
    for (let offset = at; rest.length > 0;) {
      await this.#directory.checkLock()
      const { bytes, sync } = await this.#calls.write(this.#fd, rest, offset, this.#withPath(check))
      this.#synced = sync && { name: check!.name, loss: sync.loss }
      this.#syncError ??= sync?.error
      offset += bytes
      rest = behind(rest, bytes)
    }
  }

  async sync(check?: FileCheck): Promise<FileLoss | undefined> {
    const synced = this.#synced
    this.#synced = undefined
    // The log may have renamed the file since that write.
    const isDone = synced !== undefined && synced.name === check?.name
    const loss = isDone ? synced.loss : await this.#calls.sync(this.#fd, this.#withPath(check))
    if (this.#syncError !== undefined) throw this.#syncError
    // A member that has taken the directory meanwhile may not have seen these bytes.
    await this.#directory.checkLock()
    return loss
  }

  async close(): Promise<void> {
    const fd = this.#fd
    this.#fd = -1
    if (fd >= 0) await this.#calls.call('close', fd)
  }

  #withPath(check: FileCheck | undefined): PathCheck | undefined {
    return check && [this.#directoryPath + sep + check.name, check.bytes, check.headerAt]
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
