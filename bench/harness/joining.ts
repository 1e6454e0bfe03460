import { type Group, type JoinOptions, join, type Waiting } from 'tutti'
import { emitWarning } from '../../src/base/input/warnings.js'

/** On a busy machine, the processes of a run start seconds apart. */
const LATE_MS = 10_000
const LATE =
  `a process of the benchmark has waited more than ${LATE_MS / 1_000} s for the others. ` +
  'Either the machine is overloaded, or the processes cannot reach each other. Check the firewall with `tutti probe`'

/**
 * Joins the group of a run. While members are missing, `join` advises to lower `expect` or `servers`, which the user of
 * a benchmark cannot do. So that wait gets a later warning of its own. Every other wait warns as usual.
 */
export async function joinOthers(
  name: string,
  options: JoinOptions,
  open: (name: string, options: JoinOptions) => Promise<Group> = join,
): Promise<Group> {
  let timer: NodeJS.Timeout | undefined
  const warn = (text: string): void => emitWarning('TUTTI_WAITING', `group ${name}: ${text}`)
  const waiting = ({ call, reason, remedy }: Waiting): void => {
    if (call === 'join' && reason === 'members') timer ??= setTimeout(warn, LATE_MS, LATE)
    else warn(`${call} waits: ${remedy}`)
  }
  try {
    return await open(name, { ...options, waiting })
  } finally {
    clearTimeout(timer)
  }
}
