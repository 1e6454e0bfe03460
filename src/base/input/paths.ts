// Reads paths that no shell has expanded, as they come from an .env file, a systemd unit or `--flag=~/path`.
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { isAbsolute, join, sep } from 'node:path'
import { attempt, optionError } from '../errors.js'

const IN_HOME = sep === '/' ? /^~(\/|$)/ : /^~([/\\]|$)/
const VARIABLE = /^(\$[{(]?[a-z_]|%\w+%)/i
const UNSET = /^undefined([/\\]|$)/
const INVISIBLE = /^\s|\s$|\p{Cc}/u

/**
 * Replaces a leading `~/` with the home directory. The result can be read again without a change.
 *
 * @param what  the option or flag, for messages
 * @throws TuttiError if the path does not exist and is probably not what its author meant, or if it begins with `~/`
 *   and there is no home directory
 */
export function readPath(what: string, path: string): string {
  // Programs in JavaScript also pass a URL or a Buffer, which the file system takes as they are.
  if (typeof path !== 'string') return path
  if (IN_HOME.test(path)) return readPath(what, inHome(what, path))
  const mistake = mistakeIn(path)
  if (mistake === undefined || existsSync(path)) return path
  // The path is not quoted, because the user may have passed a secret in place of its file.
  throw optionError(`${what} ${mistake}`)
}

/** Returns the predicate of a sentence. */
function mistakeIn(path: string): string | undefined {
  if (path.startsWith('~'))
    return 'begins with a ~ that the shell has not expanded: write ~/ for your home directory, or ./~ if you mean that name'
  if (VARIABLE.test(path))
    return 'begins with a variable that the shell has not expanded: write the full path, or begin with ./ if you mean that name'
  if (UNSET.test(path))
    return "begins with 'undefined', as from a variable that is not set: set it, or begin with ./ if you mean that name"
  if (INVISIBLE.test(path))
    return 'has a control character, or a space at one end, perhaps from a file with Windows line ends: remove it'
  return undefined
}

function inHome(what: string, path: string): string {
  // A log that a program keeps in a folder named ~ must not be abandoned for an empty one.
  if (existsSync(path)) return `.${sep}${path}`
  // Service accounts have a home such as /nonexistent.
  const home = attempt(homedir) ?? ''
  if (isAbsolute(home) && existsSync(home)) return join(home, path.slice(1))
  throw optionError(`${what} begins with ~, but this user has no home directory: write the full path`)
}
