import { constants } from 'node:fs'
import { dirname, resolve, toNamespacedPath } from 'node:path'
import type { FileCalls } from './file-calls.js'

/**
 * Creates a directory and its parents, unless they exist. A new name survives a power cut only if the directory that
 * has it is synced. Returns whether the directory is new.
 */
export async function createDirectory(calls: FileCalls, path: string, mode: number): Promise<boolean> {
  const first = await calls.call('mkdir', path, { recursive: true, mode })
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

export async function syncDirectory(calls: FileCalls, path: string): Promise<void> {
  // Windows cannot sync a directory, and needs no such call.
  if (process.platform === 'win32') return
  const fd = await calls.call('open', path, constants.O_DIRECTORY)
  await calls.call('fsync', fd).finally(() => calls.call('close', fd))
}
