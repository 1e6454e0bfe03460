import { Command, InvalidArgumentError, Option } from 'commander'
import { TuttiError } from 'tutti'
import { whyNoShapedLinks } from '../../../bench/harness/namespaces/availability.js'
import { measureLinks, realScenarios } from '../../../bench/links/real/runner.js'
import { type LinkRunner, runLinks } from '../../../bench/links/run.js'
import type { LinkScenario } from '../../../bench/links/scenario.js'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { version } from '../../base/version.js'
import { positiveNumber, wholeNumber } from '../member-options.js'
import { releaseIn } from './flags.js'
import { linksList, linksTable } from './links-table.js'
import { machine, warnIfBusy, withProgress } from './output.js'

interface LinksFlags {
  readonly list?: boolean
  readonly seed: number
  readonly release?: string
  readonly baseline?: string
  readonly real?: boolean
  readonly seconds: number
  readonly json?: boolean
}

/** The approximate time that it takes to simulate one scenario. */
const SCENARIO_SECONDS = 2
/** The approximate time that a run with real processes takes in addition to its measurement. */
const SET_UP_SECONDS = 4

export function linksCommand(): Command {
  return new Command('links')
    .description('measure goodput and latency behind a switch with links of finite rate')
    .argument('[pattern]', 'a regular expression for the names of the scenarios (default: all)', scenariosOf)
    .option('--list', 'only print the scenarios')
    .option('--seed <n>', 'seed of the simulation', seedOf, 1)
    .option('--release <dir>', 'the last member runs this older build of tutti')
    .option('--baseline <dir>', 'all members run this older build of tutti')
    .addOption(
      new Option(
        '--real',
        'run processes in network namespaces, and TCP on equal links; needs Linux and root',
      ).conflicts(['seed', 'release', 'baseline']),
    )
    .option('--seconds <s>', 'with --real: duration of each measurement', positiveNumber, 5)
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
Some members send as fast as they can. One of them, and one other member, also
send a small message every 10 ms. Unless --list shows otherwise, one of four
members sends 1,000 bytes at a time, links have 100 Mbit/s, and ports queue
128 KiB. Each scenario runs with receive buffers of 208 KiB and of 8 MiB.

Mbit/s     the bottleneck
goodput    payload at the slowest receiver; headers allow about 94 %
wire       bytes that all hosts transmit for each byte of that payload
p99        latency of the small messages at the worst receiver, in ms
TCP        what a competing flow gets of the last member's port
excluded   members that a view has removed, although they are alive
no leader  how often a member was told that the group has no leader
rival      goodput of a second group on the same links
stall      with --real: longest stall of an event loop in ms, during the
           measurement and in the warm-up before it

The scenarios feed, frames, bursts and requests send at a modest rate, while
the last member or the network has a fault. They have a table of their own:

MB/s       what each sender offers
p99, max   latency at the worst healthy member, in ms
straggler  p99 at the last member, if the fault is its own

A simulation also counts what all hosts send, by kind of packet:

control/data  control packets for each new data packet
per message   all packets for each message of a feed, without idle traffic

Examples:
  tutti bench links --list
  tutti bench links '^(one|four)/'
  tutti bench links '^feed.*8M' --baseline ../tutti-0.11
  tutti bench links 'loss.*208K' --seed 2 --json
  sudo tutti bench links --real '^four/8M' --seconds 60`,
    )
    .action(async (scenarios: readonly LinkScenario[] | undefined, _: unknown, command: Command) => {
      await measure(chosen(scenarios ?? LINK_SCENARIOS, command), command.optsWithGlobals())
    })
}

async function measure(scenarios: readonly LinkScenario[], flags: LinksFlags): Promise<void> {
  const print = (object: object, text: string): void =>
    void process.stdout.write(flags.json ? `${JSON.stringify(object)}\n` : text)
  if (flags.list) return print({ scenarios }, linksList(scenarios))
  const runner = flags.real ? realRunner() : await simulatedRunner(flags)
  const seconds = flags.real ? 2 * (SET_UP_SECONDS + flags.seconds) : SCENARIO_SECONDS
  if (flags.real) await warnIfBusy()
  const links = await withProgress('links', scenarios.length, seconds * scenarios.length, step =>
    runLinks(scenarios, runner, ({ name }) => step(name)),
  )
  print({ version, machine: machine(), seed: flags.real ? undefined : flags.seed, links }, linksTable(links))
}

/** Returns the scenarios to run. With --real, these are the ones that real processes support. */
function chosen(scenarios: readonly LinkScenario[], command: Command): readonly LinkScenario[] {
  const { real, seconds } = command.optsWithGlobals<LinksFlags>()
  if (!real && command.getOptionValueSourceWithGlobals('seconds') === 'cli')
    throw new TuttiError('ERR_TUTTI_OPTION', '--seconds needs --real; each simulated scenario has its own duration')
  if (!real) return scenarios
  const playable = realScenarios(scenarios, seconds)
  if (playable.length > 0) return playable
  throw new TuttiError(
    'ERR_TUTTI_OPTION',
    'only the simulator plays these scenarios, because real links add no delay or stalls; --real --list prints the others',
  )
}

function realRunner(): LinkRunner {
  const obstacle = whyNoShapedLinks()
  if (obstacle !== undefined) throw new TuttiError('ERR_TUTTI_UNSUPPORTED', `--real cannot run here: ${obstacle}`)
  return measureLinks
}

async function simulatedRunner(flags: LinksFlags): Promise<LinkRunner> {
  const release = flags.release === undefined ? undefined : await releaseIn(flags.release)
  const baseline = flags.baseline === undefined ? undefined : await releaseIn(flags.baseline)
  return scenario => simulateLinks(scenario, { seed: flags.seed, release, baseline })
}

function scenariosOf(text: string): LinkScenario[] {
  const pattern = patternOf(text)
  const scenarios = LINK_SCENARIOS.filter(({ name }) => pattern.test(name))
  if (scenarios.length === 0) throw new InvalidArgumentError('It matches no scenario; --list prints their names.')
  return scenarios
}

function patternOf(text: string): RegExp {
  try {
    return new RegExp(text)
  } catch {
    throw new InvalidArgumentError('It must be a regular expression.')
  }
}

function seedOf(text: string): number {
  const seed = wholeNumber(text)
  if (!Number.isSafeInteger(seed)) throw new InvalidArgumentError('It must be below 2^53.')
  return seed
}
