import type { Stats, StatsFs } from 'node:fs'
import fs, { type FileHandle } from 'node:fs/promises'
import { CHECKED_BYTES, type FileLoss, isGone } from '../../log/disk.js'

/** The part of `fs.Stats` that can pass between threads. */
type Status = Pick<Stats, 'dev' | 'ino' | 'mode' | 'uid' | 'gid' | 'size' | 'mtimeMs'>

/** Functions of `node:fs` whose arguments and results are small. */
export interface PlainCalls {
  open(path: string, flags: number, mode?: number): number
  close(fd: number): void
  ftruncate(fd: number, bytes: number): void
  fsync(fd: number): void
  fstat(fd: number): Status
  stat(path: string): Status
  lstat(path: string): Status
  statfs(path: string): Pick<StatsFs, 'bsize' | 'blocks' | 'bavail'>
  readdir(path: string): string[]
  mkdir(path: string, options: { recursive: true; mode: number }): string | undefined
  rename(from: string, to: string): void
  unlink(path: string): void
  /** Unlike `unlink` on a `FileThread`, it waits until the room of a large file is free. */
  rm(path: string): void
  rmdir(path: string): void
}

/** A `FileCheck`, in the form that passes fastest between threads. */
export type PathCheck = readonly [path: string, bytes: number, headerAt: number]

export interface WriteOutcome {
  readonly bytes: number
  /** Present if the file was synced after the write. */
  readonly sync?: { readonly error: Error | undefined; readonly loss: FileLoss | undefined }
}

/** Makes system calls on files outside the event loop. Like those, `read` and `write` may do only a part. */
export interface FileCalls {
  call<Name extends keyof PlainCalls>(
    name: Name,
    ...args: Parameters<PlainCalls[Name]>
  ): Promise<ReturnType<PlainCalls[Name]>>
  read(fd: number, length: number, at: number): Promise<Buffer>
  /** As fdatasync(2), and see `DiskFile.sync`. */
  sync(fd: number, check?: PathCheck): Promise<FileLoss | undefined>
  /** @param check  sync and check the file too, if all pieces were written and that saves a trip */
  write(fd: number, pieces: readonly Uint8Array[], at: number, check?: PathCheck): Promise<WriteOutcome>
  /** No call may follow. */
  end(): Promise<void>
}

/** Node's permission model, which also refuses threads, lets a program sync only through a handle. */
const handles = new Map<number, FileHandle>()

function handleOf(fd: number): FileHandle {
  const handle = handles.get(fd)
  if (handle === undefined) throw new Error('the file is closed')
  return handle
}

const HANDLE_CALLS = {
  async open(path: string, flags: number, mode?: number): Promise<number> {
    const handle = await fs.open(path, flags, mode)
    handles.set(handle.fd, handle)
    return handle.fd
  },
  close(fd: number): Promise<void> {
    const handle = handleOf(fd)
    handles.delete(fd)
    return handle.close()
  },
  ftruncate: (fd: number, bytes: number) => handleOf(fd).truncate(bytes),
  fsync: (fd: number) => handleOf(fd).sync(),
  fstat: (fd: number) => handleOf(fd).stat(),
}

async function lossOf(fd: number, [path, bytes, headerAt]: PathCheck): Promise<FileLoss | undefined> {
  try {
    const [{ size }, header] = await Promise.all([fs.stat(path), POOL_CALLS.read(fd, CHECKED_BYTES, headerAt)])
    return size >= bytes && header.some(byte => byte !== 0) ? undefined : 'truncated or replaced'
  } catch (error) {
    return isGone(error) ? 'deleted' : undefined
  }
}

/** Uses Node's thread pool, where calls wait behind the application's jobs. */
export const POOL_CALLS: FileCalls = {
  call: async (name, ...args) => Reflect.get(name in HANDLE_CALLS ? HANDLE_CALLS : fs, name as string)(...args),
  async read(fd, length, at) {
    const { buffer, bytesRead } = await handleOf(fd).read(Buffer.allocUnsafeSlow(length), 0, length, at)
    return buffer.subarray(0, bytesRead)
  },
  // The check runs beside the sync. It still finds every loss from before the write.
  sync: async (fd, check) => (await Promise.all([handleOf(fd).datasync(), check && lossOf(fd, check)]))[1],
  write: async (fd, pieces, at) => ({ bytes: (await handleOf(fd).writev(pieces, at)).bytesWritten }),
  end: async () => {},
}
