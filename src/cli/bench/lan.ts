import { Command, Option } from 'commander'
import type { Order } from 'tutti'
import { type LanFigures, type LanResult, runLan } from 'tutti/bench'
import { version } from '../../base/version.js'
import { thousands, wrapped } from '../columns.js'
import { FAILED } from '../exit.js'
import { interruption } from '../interruption.js'
import {
  addMemberOptions,
  atLeast,
  joinOptionsOf,
  type MemberFlags,
  positiveNumber,
  zeroOrMore,
} from '../member-options.js'
import { print, printable } from '../terminal.js'
import { membersOf, SIZE_MAX, within } from './flags.js'
import { fixed, machine, tableText, warnIfBusy } from './output.js'

interface LanFlags extends MemberFlags {
  readonly members: number
  readonly senders?: number
  readonly size: number
  readonly rate?: number
  readonly order: Order
  readonly warmUp: number
  readonly seconds: number
  readonly log?: string
  readonly json?: boolean
}

export function lanCommand(): Command {
  const command = new Command('lan')
    .description('measure your own hosts and network: run the same command on each host')
    .option('--members <n>', 'number of members to wait for', membersOf, 2)
    .option('--senders <n>', 'how many of them send: the first ones by name (default: all)', atLeast(1))
    .option('--size <bytes>', 'size of a message', text => within(text, 1, SIZE_MAX), 1000)
    .option('--rate <n>', 'messages per second of each sender (default: as many as possible)', atLeast(1))
    .addOption(
      new Option('--order <order>', 'order of the messages').choices(['fifo', 'causal', 'total']).default('fifo'),
    )
    .option('--warm-up <s>', 'duration of the traffic before the measurement', zeroOrMore, 3)
    .option('--seconds <s>', 'duration of the measurement', positiveNumber, 10)
    .option('--log <dir>', 'keep a log in a temporary folder inside this one; implies total order')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
Without --rate, the run fills your network.

Examples:
  tutti bench lan --members 3
  tutti bench lan --members 3 --peers 10.0.0.1,10.0.0.2 --secret-file secret
  tutti bench lan --senders 1 --size 200 --rate 5000 --order total

Exit codes: 0 complete, 1 partial or wrong, 2 wrong usage or other settings.`,
    )
  return addMemberOptions(command).action(measure)
}

async function measure(flags: LanFlags): Promise<void> {
  const { members, senders = members, size, rate, order, warmUp, seconds, log } = flags
  const onNotice = (text: string): void => print([printable(text)], process.stderr)
  await warnIfBusy()
  const result = await runLan({
    load: { members, senders, size, rate, order, warmUp, seconds },
    member: { ...joinOptionsOf(flags), log: log === undefined ? undefined : { dir: log }, signal: interruption() },
    onNotice,
    onSecond: (elapsed, figures) => onNotice(lineOf(elapsed, figures)),
  })
  process.stdout.write(flags.json ? `${JSON.stringify({ version, machine: machine(), ...result })}\n` : textOf(result))
  if (result.partial.length + result.faults.length > 0) process.exitCode = FAILED
}

const millis = (ms: number | null): string => (ms === null ? '-' : fixed(ms, ms < 10 ? 2 : 1))

const lineOf = (elapsed: number, { messagesPerSecond, mbitIn, mbitOut, p50Ms, repairs }: LanFigures): string =>
  `${elapsed.toFixed(0).padStart(3)} s  ${thousands(messagesPerSecond)} messages/s  ` +
  `${fixed(mbitIn, 1)} Mbit/s in, ${fixed(mbitOut, 1)} out  p50 ${millis(p50Ms)} ms  ${repairs} repairs`

function textOf({ members, limit, partial, faults }: LanResult): string {
  const head = ['member', 'messages/s', 'Mbit/s in', 'out', 'p50 ms', 'p99 ms', 'repairs', 'CPU %', 'exclusions']
  const rows = members.map(each => [
    printable(each.name),
    thousands(each.messagesPerSecond),
    ...[each.mbitIn, each.mbitOut].map(mbit => fixed(mbit, 1)),
    ...[each.p50Ms, each.p99Ms].map(millis),
    ...[each.repairs, each.cpuPercent, each.exclusions].map(thousands),
  ])
  const notes = faults.map(fault => `WRONG: ${fault}.`)
  if (partial.length > 0) notes.push(`This result is partial: ${partial.join('; ')}.`)
  if (notes.length === 0) notes.push('Every member got every message, in order.')
  if (limit !== null) notes.push(limit.text)
  return tableText(head, rows, '', ...notes.flatMap(note => wrapped(printable(note))))
}
