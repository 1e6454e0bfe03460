import { randomInt } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { Command, InvalidArgumentError, Option } from 'commander'
import { type Order, TuttiError } from 'tutti'
import { checkers, checkTrace, parseTrace, type Violation } from 'tutti/sim'
import { LINK_FAULT_KINDS } from '../../campaigns/congestion.js'
import type { LastFaults } from '../../campaigns/last-faults.js'
import { ORDERS } from '../../campaigns/order-mix.js'
import { runWorkload, type Verdict, type Verdicts, type Workload } from '../../campaigns/workload.js'
import { WORKLOAD_OF } from '../../campaigns/workloads/index.js'
import { replayOf } from '../../campaigns/workloads/messages/campaign.js'
import { FAULT_KINDS, type FaultKind, LARGE_GROUP_FAULT_KINDS } from '../../campaigns/workloads/messages/faults.js'
import type { ScheduleOptions } from '../../campaigns/workloads/messages/schedule.js'
import { columns } from '../base/columns.js'
import { loadRelease } from '../sim/release.js'
import { FAILED } from './exit.js'
import { atLeast, listOf, positiveNumber, wholeNumber } from './member-options.js'
import { LiveBlock, print, styler } from './terminal.js'

export const WORKLOADS = Object.keys(WORKLOAD_OF) as (keyof typeof WORKLOAD_OF)[]

/** The flags that only some workloads have. */
const WORKLOADS_OF_FLAG: Partial<Record<keyof SimFlags, typeof WORKLOADS>> = {
  members: ['messages', 'steady', 'byzantine'],
  seconds: ['messages'],
  messages: ['messages'],
  faults: ['messages'],
  orders: ['messages'],
  twins: ['byzantine'],
}

interface SimFlags extends Omit<ScheduleOptions, 'release'> {
  readonly workload: (typeof WORKLOADS)[number]
  readonly release?: string
  readonly upgrade: boolean
  readonly twins?: number
  readonly seed?: number
  readonly seeds: number
  readonly trace?: string
  readonly check?: string
  readonly json?: boolean
}

const VIOLATIONS_SHOWN = 10
const PERIOD = /^(?:(\d+(?:\.\d+)?)(ms|s)?)?\.\.(?:(\d+(?:\.\d+)?)(ms|s)?)?$/
const KINDS = [...FAULT_KINDS, ...LINK_FAULT_KINDS, ...LARGE_GROUP_FAULT_KINDS]

export function simCommand(): Command {
  return new Command('sim')
    .description('run groups on a simulated network with faults, and check every guarantee')
    .addOption(new Option('--workload <name>', 'what the members do').choices(WORKLOADS).default('messages'))
    .option('--members <n>', 'members of a group, at least 2 (default: drawn from the seed)', atLeast(2))
    .option('--seconds <s>', 'simulated seconds, at least 10 (default: 60)', positiveNumber)
    .option('--messages <n>', 'messages sent (default: 200)', wholeNumber)
    .option(
      '--faults <faults>',
      `number of faults, or kinds of ${KINDS.join(', ')} (default: 3 to 6 faults, drawn from the seed)`,
      listOf(faultsOf),
    )
    .option(
      '--orders <orders>',
      `orders of the messages, from ${ORDERS.join(', ')}; some messages are also safe`,
      listOf(ordersOf),
    )
    .option('--congested', 'slow links, small queues and TCP flows in every seed (default: in a third of them)')
    .option('--no-congested', 'no congestion in any seed')
    .option('--logs', 'the members keep logs in every seed (default: drawn from the seed)')
    .option('--no-logs', 'no logs in any seed')
    .option('--sealed', 'encrypt the group, and rotate its secret every three seconds')
    .option('--peers', 'no multicast: the members know only the addresses that DNS or the group has given them')
    .option('--servers <n>', 'the servers option of all members, and the number of hosts; at least 2', atLeast(2))
    .addOption(
      new Option('--confirm <whom>', 'the confirm option of the servers; majority needs --logs and --servers').choices([
        'all',
        'majority',
      ]),
    )
    .option(
      '--voters-max <n>',
      'the votersMax option of all members, at least 3; the groups then have followers',
      atLeast(3),
    )
    .option('--release <dir>', 'hosts begin with this older build of tutti, and are upgraded when they restart')
    .option('--no-upgrade', 'with --release: all members keep the older build')
    .option(
      '--twins <n>',
      'workload byzantine: members whose key runs twice; more than k break the guarantees',
      wholeNumber,
    )
    .option('--seed <n>', 'seed of the first run (default: random; it is printed)', wholeNumber)
    .option('--seeds <n>', 'number of runs, with consecutive seeds from --seed on', atLeast(1), 1)
    .option('--trace <file>', 'write the commands, events and faults of the last run to a file')
    .option('--packets <from..to>', 'add the packets of these simulated milliseconds to the trace', periodOf)
    .option('--check <file>', 'only check a trace, written by --trace or recorded from the members of a `tutti pipe`')
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
Examples:
  tutti sim --seeds 100                        a hundred runs
  tutti sim --seed 7 --faults loss,partition   one run with these two faults
  tutti sim --congested --seeds 100            congested links in each run
  tutti sim --logs --servers 3 --sealed        seats and encryption
  tutti sim --workload state --seeds 100       maps, locks, leaders and runOnce
  tutti sim --workload recovery --seeds 100    logs, power cuts, failing disks
  tutti sim --workload outages --seeds 100     recovery without an operator
  tutti sim --workload pods --seeds 100        an orchestrator replaces pods
  tutti sim --workload byzantine --seeds 100   twins, liars and restarts
  tutti sim --workload calls --seeds 100       votes with wrong replicas
  tutti sim --workload streams --seeds 100     streams that are cut short
  tutti sim --workload shards --seeds 100      shards, ifAvailable and metadata
  tutti sim --workload topics --seeds 100      patterns and retained values
  tutti sim --workload feed --seeds 100        consumers that resume at cursors
  tutti sim --workload requests --seeds 100    requests by topic
  tutti sim --workload backpressure            backlogs and slow readers
  tutti sim --workload steady --seeds 100      delays and bytes under mild loss
  tutti sim --trace run.txt --packets 0..500   a trace with the first packets
  tutti sim --check trace.jsonl                check a recorded trace

docs/reference/simulator.md describes the guarantees and the format of a trace.

Exit codes: 0 all guarantees held, 1 one was broken, 2 wrong usage.`,
    )
    .action(async (flags: SimFlags) => {
      const held = flags.check === undefined ? await simulate(flags) : await judge(flags.check, flags)
      process.exitCode = held ? 0 : FAILED
    })
}

async function simulate(flags: SimFlags): Promise<boolean> {
  const { seed = randomInt(2 ** 32), seeds, json } = flags
  const progress = process.stdout.isTTY && !json ? new LiveBlock(process.stdout) : undefined
  let done = 0
  let last: Verdict | undefined
  const workload = await refused(() => workloadOf(flags))
  const campaign = await refused(() =>
    runWorkload(workload, seed, seeds, run => {
      last = run
      progress?.draw([`${++done} of ${seeds} seeds`])
    }),
  )
  progress?.draw([])
  print(json ? [JSON.stringify(resultOf(campaign, seed, flags))] : summary(campaign, workload, seed, flags))
  if (flags.trace !== undefined && last !== undefined) await writeFile(flags.trace, `${last.lines().join('\n')}\n`)
  return campaign.failed.length === 0
}

async function workloadOf(flags: SimFlags): Promise<Workload> {
  const { workload, release, upgrade, twins, packets } = flags
  if (packets !== undefined && flags.trace === undefined) throw new Error('--packets needs --trace')
  if (release === undefined && !upgrade) throw new Error('--no-upgrade needs --release')
  for (const [flag, workloads] of Object.entries(WORKLOADS_OF_FLAG))
    if (flags[flag as keyof SimFlags] !== undefined && !workloads.includes(workload))
      throw new Error(`--${flag} needs --workload ${workloads.join(' or ')}`)
  const older = release === undefined ? undefined : await loadRelease(release)
  return WORKLOAD_OF[workload]({ ...optionsOf(flags), release: older, upgrade, twins, packets })
}

/** The command that repeats one run. */
function commandOf(seed: number, flags: SimFlags): string {
  const words = [replayOf(seed, optionsOf(flags))]
  if (flags.workload !== 'messages') words.push('--workload', flags.workload)
  if (flags.release !== undefined) words.push('--release', JSON.stringify(flags.release))
  if (flags.twins !== undefined) words.push('--twins', String(flags.twins))
  if (!flags.upgrade) words.push('--no-upgrade')
  return words.join(' ')
}

async function judge(file: string, flags: SimFlags): Promise<boolean> {
  if (flags.workload !== 'messages') throw new TuttiError('ERR_TUTTI_OPTION', '--check needs --workload messages')
  if (flags.packets !== undefined) throw new TuttiError('ERR_TUTTI_OPTION', '--packets needs a run, not --check')
  const trace = await refused(async () => parseTrace(await readFile(file, 'utf8')))
  if (!trace.some(line => 'event' in line))
    throw new TuttiError('ERR_TUTTI_OPTION', `${file} has no event of a member to check: record the trace again`)
  const violations = checkTrace(trace)
  const processes = new Set(trace.map(line => line.process)).size
  const held = violations.length === 0
  if (flags.json) print([JSON.stringify({ held, lines: trace.length, processes, violations })])
  else
    print([
      `${trace.length} lines of ${processes} processes`,
      ...verdict(
        checkers.map(checker => checker.name),
        violations,
      ),
    ])
  return held
}

function optionsOf(flags: SimFlags): ScheduleOptions {
  const { members, seconds, messages, faults, orders } = flags
  const { logs, sealed, peers, congested, votersMax, servers, confirm } = flags
  return { members, seconds, messages, faults, orders, logs, sealed, peers, congested, votersMax, servers, confirm }
}

/** Turns an error that the simulator throws for its options into a usage error. */
async function refused<T>(act: () => Promise<T>): Promise<T> {
  try {
    return await act()
  } catch (error) {
    if (!(error instanceof Error)) throw error
    throw new TuttiError('ERR_TUTTI_OPTION', error.message, { cause: error })
  }
}

function resultOf(campaign: Verdicts, seed: number, flags: SimFlags): object {
  const failed = campaign.failed.map(run => ({
    seed: run.seed,
    violations: run.violations,
    lastFaults: run.lastFaults,
    replay: commandOf(run.seed, flags),
  }))
  return { held: failed.length === 0, seed, hashes: campaign.hashes, figures: campaign.figures, failed }
}

function summary(campaign: Verdicts, { guarantees }: Workload, seed: number, flags: SimFlags): string[] {
  const { failed, figures } = campaign
  const runs = flags.seeds
  const style = styler(process.stdout)
  const seeds = runs === 1 ? `seed ${seed}` : `seeds ${seed} to ${seed + runs - 1}`
  const lines = [style('bold', seeds), '', ...columns(Object.entries(figures)), '']
  for (const run of failed) {
    lines.push(
      style('red', `seed ${run.seed}: broken`),
      ...[...verdict(guarantees, run.violations), ...faultLines(run.lastFaults!)].map(line => `  ${line}`),
    )
    lines.push(`  replay: ${commandOf(run.seed, flags)}`, '')
  }
  if (failed.length === 0) lines.push(style('green', `held in all: ${guarantees.join(', ')}`))
  else lines.push(style('red', `broken in ${failed.length} of ${runs}`))
  return lines
}

/** One line for each guarantee, and the violations of it. */
function verdict(guarantees: readonly string[], violations: readonly Violation[]): string[] {
  const style = styler(process.stdout)
  const names = new Set([...guarantees, ...violations.map(violation => violation.checker)])
  return [...names].flatMap(name => {
    const broken = violations.filter(violation => violation.checker === name)
    if (broken.length === 0) return [`${name}: ${style('green', 'held')}`]
    const more = broken.length - VIOLATIONS_SHOWN
    return [
      `${name}: ${style('red', 'broken')}`,
      ...broken.slice(0, VIOLATIONS_SHOWN).map(({ process, what }) => `  ${process} ${what}`),
      ...(more > 0 ? [`  and ${more} more`] : []),
    ]
  })
}

function faultLines({ beforeMs, faults }: LastFaults): string[] {
  const moment = beforeMs === undefined ? 'the end of the run' : `the first violation, at ${Math.round(beforeMs)} ms`
  if (faults.length === 0) return [`no fault before ${moment}`]
  const rows = faults.map(({ fault, atMs, untilMs }) => {
    const until = untilMs === atMs ? '' : `..${untilMs === undefined ? '' : Math.round(untilMs)}`
    return [`${Math.round(atMs)}${until}`, fault]
  })
  const width = Math.max(...rows.map(([period]) => period.length))
  return [`last faults before ${moment}:`, ...rows.map(([period, fault]) => `  ${period.padEnd(width)}  ${fault}`)]
}

/** Reads `4000..4500`, also with units as in `4s..4.5s`. An end that is left out is that of the run. */
function periodOf(text: string): [fromMs: number, toMs: number] {
  const [isPeriod, from, fromUnit, to, toUnit] = PERIOD.exec(text.replaceAll(' ', '')) ?? []
  if (!isPeriod) throw new InvalidArgumentError('It must be a period in milliseconds, such as 4000..4500.')
  const msOf = (count: string, unit?: string): number => Number(count) * (unit === 's' ? 1_000 : 1)
  const [fromMs, toMs] = [msOf(from ?? '0', fromUnit ?? toUnit), msOf(to ?? 'Infinity', toUnit ?? fromUnit)]
  if (toMs < fromMs) throw new InvalidArgumentError('It must not end before it begins.')
  return [fromMs, toMs]
}

function faultsOf(words: readonly string[]): number | FaultKind[] {
  // A number is not a list, so a later one replaces an earlier one.
  if (words.every(word => /^\d+$/.test(word))) return Number(words.at(-1))
  return someOf(KINDS, words)
}

const ordersOf = (words: readonly string[]): Order[] => someOf(ORDERS, words)

function someOf<T extends string>(known: readonly T[], words: readonly string[]): T[] {
  const unknown = words.find(word => !(known as readonly string[]).includes(word))
  if (unknown !== undefined) throw new InvalidArgumentError(`${unknown} is none of ${known.join(', ')}.`)
  return words as T[]
}
