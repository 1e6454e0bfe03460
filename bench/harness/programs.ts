import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/** The path of an installed program. Debian puts some into folders that only root has on its PATH. */
export function findProgram(name: string): string | undefined {
  const folders = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin']
  return folders.map(folder => join(folder, name)).find(existsSync)
}
