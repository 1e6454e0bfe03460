import { closeSync, openSync, readSync } from 'node:fs'
import { type Secret, TuttiError } from 'tutti'

/**
 * More than `join` accepts, so that it refuses a longer file. A limit is needed because the file may be an endless
 * device.
 */
const FILE_BYTES_MAX = 1 << 17

/** Returns the contents of the files, or else of the environment variable. `join` refuses an empty secret. */
export function readSecrets(files: readonly string[] | undefined): Secret | Secret[] | undefined {
  return files === undefined ? process.env.TUTTI_SECRET : files.map(contentsOf)
}

function contentsOf(file: string): Uint8Array {
  const bytes = new Uint8Array(FILE_BYTES_MAX)
  let length = 0
  let fd: number | undefined
  try {
    fd = openSync(file, 'r')
    for (let count = 1; count > 0 && length < bytes.length; length += count)
      count = readSync(fd, bytes, length, bytes.length - length, null)
    return bytes.subarray(0, length)
  } catch (error) {
    // Leave the path out, because the user may have passed the secret itself by mistake.
    const problem = `--secret-file must name a readable file (${(error as NodeJS.ErrnoException).code})`
    throw new TuttiError('ERR_TUTTI_OPTION', `${problem}; create one with \`tutti key --secret > FILE\``)
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
