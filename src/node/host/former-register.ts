// Release 0.11 puts the process and its endpoint into the name of a socket, and finds such names by listing them. For a
// rolling upgrade, a member also has these names and looks for them. This file goes when that release is unsupported.
import { readdirSync, readFileSync } from 'node:fs'
import { attempt } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { ABSTRACT, socketPrefix } from './local-sockets.js'

export interface FormerEntry {
  readonly name: string
  /** The process has a later release, and so is found without the list. */
  readonly isUpgraded: boolean
  readonly pid: number
  readonly endpoint: Endpoint
}

/** Release 0.11 overlooks the first word. */
export const formerName = (key: string, { address, port }: Endpoint): string =>
  `new-tutti-${key}-${process.pid}-${port}-${address}`

/** Empty if the list is hidden from this process. Release 0.11 cannot hold strict state under such rules. */
export function formerEntries(keys: readonly string[]): FormerEntry[] {
  return [...(attempt(list) ?? '').matchAll(/(new-)?tutti-([0-9a-f]+)-(\d+)-(\d+)-([^\s,@]+)/g)]
    .filter(([, , key]) => keys.includes(key))
    .map(([name, mark, , pid, port, address]) => ({
      name,
      isUpgraded: mark !== undefined,
      pid: Number(pid),
      endpoint: { address, port: Number(port) },
    }))
    .filter(({ isUpgraded, pid }) => isUpgraded || socketPrefix() === ABSTRACT || exists(pid))
}

function list(): string {
  const prefix = socketPrefix()
  return prefix === ABSTRACT ? readFileSync('/proc/net/unix', 'latin1') : readdirSync(prefix).join()
}

/** The file of another user refuses no connection, even after its process has ended. */
function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
