import { Command } from 'commander'
import { openApprover } from '../node/crypto/approver.js'
import { wrapped } from './columns.js'
import { readBytes, readPublicKeys } from './key-files.js'
import { addNetworkOptions, collect, type NetworkFlags, positiveNumber } from './member-options.js'
import { withOperator } from './operator/open.js'
import { reconfigure } from './operator/reconfiguration.js'
import { print, printable } from './terminal.js'

interface ReconfigureFlags extends NetworkFlags {
  readonly members: string
  readonly key: readonly string[]
  readonly timeout: number
  readonly json?: boolean
}

export function reconfigureCommand(): Command {
  const command = new Command('reconfigure')
    .description('change the members or keys of a running Byzantine group')
    .argument('<group>', 'name of the group')
    .requiredOption('--members <dir>', 'a directory with NAME.pub for each member after the change')
    .requiredOption('--key <file>', 'the private key of a current member; repeatable', collect)
    .option('--timeout <seconds>', 'give up after this time', positiveNumber, 600)
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
The command approves the new list for as long as it runs. The list takes effect
when 2k + 1 current members approve it. The command does not join the group, and
sends only signatures.

Examples:
  tutti reconfigure ledger --members next --key north.key
  tutti reconfigure ledger --members next --key a.key --key b.key --key c.key`,
    )
  return addNetworkOptions(command).action(async (group: string, flags: ReconfigureFlags) => {
    const listed = readPublicKeys('--members', flags.members)
    const keys = new Map(flags.key.map(file => [`--key ${file}`, readBytes('--key', file)]))
    const approve = openApprover(group, listed, keys)
    const onWaiting = (missing: number): void =>
      void process.stderr.write(`Waiting for ${missing} more ${missing === 1 ? 'approval' : 'approvals'}.\n`)
    const onPostponed = (reason: string): void => void process.stderr.write(`Waiting, because ${reason}.\n`)
    await withOperator(group, flags, operator =>
      reconfigure(operator, { approve, onWaiting, onPostponed, timeoutMs: flags.timeout * 1_000 }),
    )
    const members = Object.keys(listed).sort()
    const text = `${group} has the members ${members.join(', ')}. Start those with a new key, and give the others the new list.`
    print(flags.json ? [JSON.stringify({ members })] : wrapped(printable(text)))
  })
}
