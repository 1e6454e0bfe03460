import { access, constants, stat } from 'node:fs/promises'
import { basename } from 'node:path'
import { TuttiError } from 'tutti'

/** A file to send. */
export interface SourceFile {
  readonly path: string
  readonly name: string
  readonly size: number
  /** Undefined on Windows, where the bits mean little. */
  readonly mode: number | undefined
}

const wrong = (problem: string): TuttiError => new TuttiError('ERR_TUTTI_OPTION', problem)

/**
 * Checks all files before the first one is sent.
 * @throws TuttiError with the code ERR_TUTTI_OPTION
 */
export async function sourcesOf(paths: readonly string[]): Promise<SourceFile[]> {
  const byName = new Map<string, SourceFile>()
  for (const path of paths) {
    const source = await sourceOf(path)
    const other = byName.get(source.name)
    if (other !== undefined) throw wrong(`${other.path} and ${path} would arrive under the same name`)
    byName.set(source.name, source)
  }
  return [...byName.values()]
}

async function sourceOf(path: string): Promise<SourceFile> {
  const unreadable = ({ code }: NodeJS.ErrnoException): never => {
    // Node replaces invalid UTF-8 in its arguments with this character.
    if (code === 'ENOENT' && path.includes('\ufffd')) throw wrong(`the name ${path} is not UTF-8: rename the file`)
    throw wrong(code === 'ENOENT' ? `there is no file ${path}` : `${path} cannot be read: ${code}`)
  }
  const stats = await stat(path).catch(unreadable)
  if (stats.isDirectory()) throw wrong(`${path} is a directory: name its files, or pack it with tar`)
  if (!stats.isFile()) throw wrong(`${path} is not a regular file, so it cannot be read for a checksum first`)
  await access(path, constants.R_OK).catch(unreadable)
  const mode = process.platform === 'win32' ? undefined : stats.mode & 0o777
  return { path, name: basename(path), size: stats.size, mode }
}
