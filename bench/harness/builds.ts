import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { join } from 'tutti'
import { distFile } from '../../src/base/package-files.js'

/**
 * Imports `join` as an application does, so the caller runs on any build.
 * @param dir  the directory of another build's package.json. Default: this build
 */
export async function importJoin(dir: string | undefined): Promise<typeof join> {
  const path = dir === undefined ? distFile('src/index.js') : resolve(dir, 'dist/src/index.js')
  return (await import(pathToFileURL(path).href)).join
}
