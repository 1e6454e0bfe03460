import fs from 'node:fs'

/** The part of `fs.Stats` that can pass between threads. */
type Status = Pick<fs.Stats, 'mode' | 'size'>

/** Functions of `node:fs` whose arguments and results are small. */
export interface PlainCalls {
  open(path: string, flags: number): number
  close(fd: number): void
  ftruncate(fd: number, bytes: number): void
  fdatasync(fd: number): void
  fsync(fd: number): void
  fstat(fd: number): Status
  stat(path: string): Status
  lstat(path: string): Status
  readdir(path: string): string[]
  mkdir(path: string, options: { recursive: true }): void
  rename(from: string, to: string): void
  unlink(path: string): void
}

export interface Written {
  readonly bytes: number
  /** Present if the file was synced after the write. */
  readonly sync?: { readonly error: Error | undefined }
}

/** Makes system calls on files outside the event loop. Like those, `read` and `write` may do only a part. */
export interface FileCalls {
  call<Name extends keyof PlainCalls>(
    name: Name,
    ...args: Parameters<PlainCalls[Name]>
  ): Promise<ReturnType<PlainCalls[Name]>>
  read(fd: number, into: Uint8Array, at: number): Promise<number>
  /** @param maySync  sync the file too, if all pieces were written and that saves a trip */
  write(fd: number, pieces: readonly Uint8Array[], at: number, maySync: boolean): Promise<Written>
  /** No call may follow. */
  end(): Promise<void>
}

const inPool = <Result>(name: keyof PlainCalls | 'read' | 'writev', ...args: unknown[]): Promise<Result> =>
  new Promise((resolve, reject) => {
    const done = (error: Error | null, result: Result) => (error ? reject(error) : resolve(result))
    Reflect.apply(fs[name], fs, [...args, done])
  })

/** Uses Node's thread pool, where calls wait behind the application's jobs. */
export const POOL_CALLS: FileCalls = {
  call: inPool,
  read: (fd, into, at) => inPool('read', fd, into, 0, into.length, at),
  write: async (fd, pieces, at) => ({ bytes: await inPool('writev', fd, pieces, at) }),
  end: async () => {},
}
