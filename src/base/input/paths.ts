// Reads paths that no shell has expanded, as they come from an .env file, a systemd unit or `--flag=~/path`.
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { isAbsolute, join, sep } from 'node:path'
import { attempt, optionError } from '../errors.js'
import { warnOfAmbiguity } from './warnings.js'

const IN_HOME = sep === '/' ? /^~(\/|$)/ : /^~([/\\]|$)/
const VARIABLE = /^(\$\{?[a-z_]\w*\}?|%\w+%)([/\\]|$)/i
const INVISIBLE = /^\s|\s$|\p{Cc}/u

/**
 * Replaces a leading `~/` with the home directory, and warns of a new path that is probably not what its author meant.
 * The result can be read again without a change or a second warning.
 *
 * @param what  the option or flag, for messages
 * @throws TuttiError if the path begins with `~/` and there is no home directory
 */
export function readPath(what: string, path: string): string {
  // Programs in JavaScript also pass a URL or a Buffer, which the file system takes as they are.
  if (typeof path !== 'string') return path
  if (IN_HOME.test(path)) return readPath(what, inHome(what, path))
  const doubt = tildeProblemOf(path) ?? doubtAbout(path)
  // The path is not quoted, because the user may have passed a secret in place of its file.
  if (doubt !== undefined) warnOfAmbiguity('path', path, `${what} ${doubt}`)
  return path
}

/** For a path such as `~ann/data` or `~data` that does not exist: the problem, as the predicate of a sentence. */
export const tildeProblemOf = (path: string): string | undefined =>
  path.startsWith('~') && !IN_HOME.test(path) && !existsSync(path)
    ? 'begins with a ~ that the shell has not expanded: write ~/ for your home directory, or ./~ if you mean that name'
    : undefined

function doubtAbout(path: string): string | undefined {
  if (VARIABLE.test(path) && !existsSync(path))
    return 'begins with a variable that the shell has not expanded, so it is used as a name: write the full path'
  if (INVISIBLE.test(path) && !existsSync(path))
    return 'has a control character, or a space at one end, perhaps from a file with Windows line ends: remove it'
  return undefined
}

function inHome(what: string, path: string): string {
  // A log that a program keeps in a folder named ~ must not be abandoned for an empty one.
  if (existsSync(path)) {
    const fact = `${what} is ${path}, which exists in a folder named ~ in the working directory, so that is used`
    warnOfAmbiguity('path', path, `${fact}: move it to the home directory, or write ./${path} to keep it there`)
    return `.${sep}${path}`
  }
  // Service accounts have a home such as /nonexistent.
  const home = attempt(homedir) ?? ''
  if (isAbsolute(home) && existsSync(home)) return join(home, path.slice(1))
  throw optionError(`${what} begins with ~, but this user has no home directory: write the full path`)
}
