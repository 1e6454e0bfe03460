import { Command } from 'commander'
import { wrapped } from './columns.js'
import { addNetworkOptions, type NetworkFlags, positiveNumber } from './member-options.js'
import { withOperator } from './operator/open.js'
import { type Removed, removeMember } from './operator/removal.js'
import { removeSeat } from './operator/seats.js'
import { print, printable } from './terminal.js'

interface RemoveFlags extends NetworkFlags {
  readonly seat?: boolean
  readonly json?: boolean
  readonly timeout: number
}

export function removeCommand(): Command {
  const command = new Command('remove')
    .description('take a member or its seat out of a running group')
    .argument('<group>', 'name of the group')
    .argument('<member>', 'name of the member, or with --seat also the id of its seat')
    .option('--seat', 'also remove its seat, which it otherwise keeps while it is absent')
    .option('--timeout <seconds>', 'give up after this time', positiveNumber, 30)
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
A member that answers leaves, and its program gets ERR_TUTTI_REMOVED. A member
that does not answer is excluded at once. The command does not join the group.

Examples:
  tutti remove orders server-3
  tutti remove orders server-3 --seat`,
    )
  return addNetworkOptions(command).action(async (group: string, member: string, flags: RemoveFlags) => {
    if (flags.seat) return runRemoveSeat(group, member, flags)
    const removed = await withOperator(group, flags, operator => removeMember(operator, member, flags.timeout * 1_000))
    print(flags.json ? [JSON.stringify(removed)] : wrapped(printable(removedText(removed, group))))
  })
}

async function runRemoveSeat(group: string, member: string, flags: RemoveFlags): Promise<void> {
  const { id, name } = await withOperator(group, flags, operator => removeSeat(operator, member, flags.timeout * 1_000))
  const text = `${name} has no seat in ${group} any more. The next server that joins takes a free seat.`
  print(flags.json ? [JSON.stringify({ removed: name, seat: id })] : wrapped(printable(text)))
}

const removedText = ({ removed, how }: Removed, group: string): string =>
  how === 'left'
    ? `${removed} has left ${group}. It returns only if its program calls join again, or is restarted.`
    : `${removed} did not answer, and ${group} has excluded it. It rejoins if its process is still alive.`
