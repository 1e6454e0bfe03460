import { constants } from 'node:fs'
import { dirname, resolve, toNamespacedPath } from 'node:path'
import { isGone } from '../../log/disk.js'
import type { FileCalls } from './file-calls.js'

/**
 * Creates a directory and its parents, unless they exist. A new name survives a power cut only if the directory that
 * has it is synced. Returns whether the directory is new.
 *
 * @param mode  for the directory alone. Its parents follow the umask, because other programs may share them
 */
export async function createDirectory(calls: FileCalls, path: string, mode: number): Promise<boolean> {
  const firstParent = await createParents(calls, dirname(path))
  const own = await calls.call('mkdir', path, { recursive: true, mode })
  const first = firstParent ?? own
  if (first === undefined) return false
  const top = toNamespacedPath(resolve(first))
  for (let created = toNamespacedPath(resolve(path)); created.length >= top.length; created = dirname(created)) {
    await syncDirectory(calls, dirname(created)).catch(error => {
      // A process may be allowed to create a directory in a parent that it cannot open.
      if (error.code !== 'EACCES' && error.code !== 'ERR_ACCESS_DENIED') throw error
    })
  }
  return true
}

/** Returns the first directory that it has created, if any. */
async function createParents(calls: FileCalls, parent: string): Promise<string | undefined> {
  // Windows refuses to create the root of a drive, although it exists.
  if (!(await calls.call('stat', parent).then(() => false, isGone))) return undefined
  return calls.call('mkdir', parent, { recursive: true, mode: 0o777 }).catch(error => {
    // Node's permission model may allow only the directory's own path. That call then creates the parents too.
    if (error.code !== 'ERR_ACCESS_DENIED') throw error
    return undefined
  })
}

export async function syncDirectory(calls: FileCalls, path: string): Promise<void> {
  // Windows cannot sync a directory, and needs no such call.
  if (process.platform === 'win32') return
  const fd = await calls.call('open', path, constants.O_DIRECTORY)
  await calls.call('fsync', fd).finally(() => calls.call('close', fd))
}
