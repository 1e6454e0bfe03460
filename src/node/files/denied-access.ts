import { stat } from 'node:fs/promises'
import { dirname, resolve, sep } from 'node:path'
import type { FileCalls } from './file-calls.js'

/** These calls need a right on the file itself. The others need one on its directory. */
const ON_THE_FILE = ['open', 'scandir']

/**
 * Rethrows an error of a call in the log's directory `dir`. To EACCES, it adds the owner and the mode that are in the
 * way, and the remedy.
 */
export async function explainDenial(dir: string, thrown: unknown): Promise<never> {
  const error = thrown as NodeJS.ErrnoException
  const uid = process.geteuid?.()
  if (error.code !== 'EACCES' || uid === undefined) throw error
  const log = resolve(dir)
  // The error of the lock's socket has no path.
  let path = error.path === undefined ? log : resolve(error.path, ON_THE_FILE.includes(error.syscall!) ? '' : '..')
  for (; ; path = dirname(path)) {
    const status = await stat(path).catch(() => undefined)
    if (status === undefined && path === dirname(path)) throw error
    if (status === undefined) continue
    const isOfLog = path === log || path.startsWith(log + sep)
    error.message +=
      `. ${path} belongs to user ${status.uid} and group ${status.gid}, and has the mode ${(status.mode & 0o7777).toString(8)}. ` +
      `This process runs as user ${uid} and group ${process.getegid!()}. ` +
      (isOfLog ? remedyFor(log, status.uid, uid) : 'Give this user access to that directory, or choose another one')
    throw error
  }
}

const remedyFor = (log: string, owner: number, uid: number): string =>
  owner === uid
    ? `Give the owner its rights back with \`chmod -R u+rwX ${log}\``
    : `Run it as the owner, or hand the log over with \`chown -R ${uid} ${log}\`. If the user id changes at each start, ` +
      `share the log through its group: run \`chmod -R g+rwX,o-rwx ${log}\` once, and start with the umask 007`

/** The same calls, with `explainDenial` for those that take a path. */
export const explainingCalls = (calls: FileCalls, dir: string): FileCalls => ({
  call: (name, ...args) => calls.call(name, ...args).catch(error => explainDenial(dir, error)),
  read: (fd, length, at) => calls.read(fd, length, at),
  sync: (fd, check) => calls.sync(fd, check),
  write: (fd, pieces, at, check) => calls.write(fd, pieces, at, check),
  end: () => calls.end(),
})
