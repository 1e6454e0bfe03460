import { type Group, type JoinOptions, join, type Waiting } from 'tutti'
import { emitWarning } from '../../src/base/process-warning.js'

/** On a busy machine, the processes of a run start seconds apart. */
const LATE_MS = 10_000
const LATE =
  `a process of the benchmark has waited more than ${LATE_MS / 1_000} s for the others. ` +
  'Either the machine is overloaded, or the processes cannot reach each other. Check the firewall with `tutti probe`'

/** Why `join` waits while other processes are still starting, or get no CPU. */
const STARTING: readonly Waiting['reason'][] = ['members', 'search', 'answers', 'unanswered', 'view-change']
const OPTION = /`\w+[`:]/
const COMMAND = /`tutti /

/**
 * Joins the group of a run. The usual warnings advise to change options such as `expect`, which the user of a benchmark
 * cannot do. So a slow start gets a later warning of its own, and the other warnings lose that advice.
 */
export async function joinOthers(
  name: string,
  options: JoinOptions,
  open: (name: string, options: JoinOptions) => Promise<Group> = join,
): Promise<Group> {
  let timer: NodeJS.Timeout | undefined
  let hasJoined = false
  const warn = (text: string): void => emitWarning('TUTTI_WAITING', `group ${name}: ${text}`)
  const waiting = ({ call, reason, remedy }: Waiting): void => {
    if (!hasJoined && call === 'join' && STARTING.includes(reason)) timer ??= setTimeout(warn, LATE_MS, LATE)
    else warn(`${call} waits: ${withoutOptions(remedy)}`)
  }
  try {
    return await open(name, { ...options, waiting })
  } finally {
    hasJoined = true
    clearTimeout(timer)
  }
}

/** The first sentence always stays, because it gives the cause. */
const withoutOptions = (remedy: string): string =>
  remedy
    .split('. ')
    .filter((sentence, i) => i === 0 || COMMAND.test(sentence) || !OPTION.test(sentence))
    .join('. ')
