import { setTimeout as sleep } from 'node:timers/promises'
import { type Group, join, openObserver, type Waiting } from 'tutti'
import { type NetworkFlags, networkOptionsOf } from '../member-options.js'
import { printable } from '../terminal.js'
import { Operator } from './operator.js'

/** Runs `use` with an operator on the real network. */
export async function withOperator<T>(
  group: string,
  flags: NetworkFlags,
  use: (operator: Operator) => Promise<T>,
): Promise<T> {
  const observer = await openObserver(group, networkOptionsOf(flags))
  try {
    return await use(new Operator(observer, { now: () => performance.now(), sleep }))
  } finally {
    await observer.close()
  }
}

/** Joins a group for the duration of a command, without a vote and without receiving its messages. */
export const visit = (group: string, flags: NetworkFlags, signal: AbortSignal): Promise<Group> =>
  join(group, {
    ...networkOptionsOf(flags),
    voter: false,
    receive: false,
    // The command's pending call fails, and the command reports that.
    exitOnFailure: false,
    signal,
    waiting: waiting => process.stderr.write(`tutti: waiting: ${printable(remedyOf(waiting, group, flags))}\n`),
  })

/** The group's own remedy for a search is meant for programmers. With `peers`, it lists the hosts that were tried. */
const remedyOf = ({ reason, remedy }: Waiting, group: string, { peers }: NetworkFlags): string =>
  reason === 'search' && peers === undefined
    ? `no group has answered. Start a member of ${group}, or check the network with \`tutti probe\``
    : remedy
