import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { JoinOptions, join } from 'tutti'
import { distFile } from '../../src/base/package-files.js'

/**
 * Imports `join` as an application does, so the caller runs on any build.
 * @param dir  the directory of another build's package.json. Default: this build
 */
export async function importJoin(dir: string | undefined): Promise<typeof join> {
  const path = dir === undefined ? distFile('src/index.js') : resolve(dir, 'dist/src/index.js')
  return (await import(pathToFileURL(path).href)).join
}

/** The options that open a group to other hosts. Release 0.10 is open by default, and refuses `secret: false`. */
export function openOptionsOf(dir: string | undefined): Pick<JoinOptions, 'secret'> {
  const version: string =
    dir === undefined ? '' : JSON.parse(readFileSync(resolve(dir, 'package.json'), 'utf8')).version
  return version.startsWith('0.10.') ? {} : { secret: false }
}
