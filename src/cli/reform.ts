import { createInterface } from 'node:readline'
import { Command } from 'commander'
import { TuttiError } from 'tutti'
import { wrapped } from './columns.js'
import { addNetworkOptions, type NetworkFlags } from './member-options.js'
import { withOperator } from './operator/open.js'
import type { Operator } from './operator/operator.js'
import { planReform, type ReformedGroup, type ReformPlan, reformGroup, reviewPlan } from './operator/reforming.js'
import { historyText, memberTable } from './operator/reports.js'
import { print, printable } from './terminal.js'

interface ReformFlags extends NetworkFlags {
  readonly from?: string
  readonly yes?: boolean
  readonly json?: boolean
}

export function reformCommand(): Command {
  const command = new Command('reform')
    .description('continue a running group whose quorum is lost for good')
    .argument('<group>', 'name of the group')
    .option('--from <member>', 'continue from this survivor (default: the most up-to-date one)')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
The command says what may be lost, and asks before it acts. It does not join the
group, and refuses while the group has a quorum. If no member is running, use
tutti log --reform.

Example:
  tutti reform orders`,
    )
  return addNetworkOptions(command).action((group: string, flags: ReformFlags) =>
    withOperator(group, flags, operator => runReform(operator, flags)),
  )
}

async function runReform(operator: Operator, { from, yes, json }: ReformFlags): Promise<void> {
  let plan = await planReform(operator, from)
  print([...memberTable(plan.reports), '', ...planText(plan, operator.group)], json ? process.stderr : process.stdout)
  if (!yes) await confirm(operator.group)
  // Review the plan even with --yes, because servers that have just started may be about to recover by themselves.
  plan = await reviewPlan(operator, plan, from)
  const reformed = await reformGroup(operator, plan)
  const { missing, founder } = plan
  if (json) print([JSON.stringify({ ...reformed, missing, index: founder.standing.history.index })])
  else print(wrapped(printable(reformedText(reformed, operator.group))))
}

function planText({ founder, missing, ahead }: ReformPlan, group: string): string[] {
  const absent = missing.length > 0 ? missing.join(', ') : 'the missing members'
  const paragraphs = [
    `${group} has no quorum. It would continue from ${founder.name}, which has ${historyText(founder)}.`,
    `Whatever only ${absent} received is lost, even committed writes. If they are still running behind a partition, there will be two groups, and two holders of a lock.`,
    ...(ahead.length > 0 ? [`${ahead.join(', ')} may have more than ${founder.name}, and would lose that.`] : []),
  ]
  return paragraphs.flatMap(text => [...wrapped(printable(text)), ''])
}

/** @throws TuttiError unless the operator agrees */
async function confirm(group: string): Promise<void> {
  if (!process.stdin.isTTY)
    throw new TuttiError('ERR_TUTTI_OPTION', 'nothing was changed: pass --yes, or run the command on a terminal')
  const lines = createInterface({ input: process.stdin, output: process.stderr })
  const answer = await new Promise<string>(resolve => {
    lines.once('close', () => resolve('')).question(`Re-form ${printable(group)}? [y/N] `, resolve)
  })
  lines.close()
  if (!/^y(es)?$/i.test(answer.trim())) throw new TuttiError('ERR_TUTTI_ABORTED', 'nothing was changed')
}

function reformedText({ members, outside }: ReformedGroup, group: string): string {
  const late = outside.length > 0 ? ` Not in it yet: ${outside.join(', ')}.` : ''
  const more = 'If the group has `servers` or `quorumMin`, it accepts writes again once a quorum of servers is running.'
  return `${group} continues with ${members.join(', ')}.${late} ${more}`
}
