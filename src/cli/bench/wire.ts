import { Command } from 'commander'
import { TuttiError } from 'tutti'
import { whyNoWire } from '../../../bench/harness/namespaces/availability.js'
import { runWire, type WireCase, type WireResult } from '../../../bench/wire/run.js'
import { version } from '../../base/version.js'
import { thousands } from '../columns.js'
import { listOf } from '../member-options.js'
import { addComparisonOptions, allWithin, type ComparisonFlags, releaseIn, within } from './flags.js'
import { fixed, machine, percent, tableText, warnIfBusy, withProgress } from './output.js'

interface WireFlags extends ComparisonFlags {
  readonly mbit: readonly number[]
  readonly receivers: number
  readonly peers?: boolean
  readonly sealed?: boolean
}

const WARM_UP_SECONDS = 4
/** The approximate time that it takes to make the hosts and to start their processes. */
const SET_UP_SECONDS = 1

export function wireCommand(): Command {
  const command = new Command('wire')
    .description('measure the CPU cost of packets that arrive one by one, next to TCP; needs Linux and root')
    .option(
      '--mbit <rates>',
      'rates of the link, comma-separated',
      listOf(rates => allWithin(rates, 1, 10_000)),
      [100, 1_000],
    )
    .option('--receivers <n>', 'number of receivers', text => within(text, 1, 31), 1)
    .option('--bytes <n>', 'size of a message', text => within(text, 1, 65_536), 1_000)
    .option('--peers', 'the group uses peers instead of multicast')
    .option('--sealed', 'the group has a secret')
    .addHelpText(
      'after',
      `
One host sends as fast as it can. Each host is a network namespace, and the
sender's link hands over UDP packets one by one, as a network card does. TCP is
a Node.js socket to each receiver, with a length before each message.

goodput    payload at the slowest receiver, in % of the link. Headers allow
           about 94 %. With TCP and --peers, the receivers share that
receiver   CPU time of the average receiver, in % of a core
sender     the same for the sender, which also pays for the emulated network
µs/packet  that time for each 1,400 bytes of payload at a receiver

Examples:
  sudo tutti bench wire
  sudo tutti bench wire --mbit 1000 --receivers 5
  sudo tutti bench wire --mbit 100 --peers --sealed --baseline ../tutti-0.11`,
    )
  return addComparisonOptions(command, WARM_UP_SECONDS).action(measure)
}

async function measure(flags: WireFlags): Promise<void> {
  const { receivers, bytes, baseline, warmUp: warmUpSeconds, seconds, repetitions } = flags
  const { peers: hasPeers = false, sealed: isSealed = false } = flags
  if (baseline !== undefined) await releaseIn(baseline)
  const obstacle = whyNoWire()
  if (obstacle !== undefined)
    throw new TuttiError('ERR_TUTTI_UNSUPPORTED', `\`tutti bench wire\` cannot run here: ${obstacle}`)

  const systems: WireCase['system'][] = baseline === undefined ? ['tutti', 'TCP'] : ['tutti', 'baseline', 'TCP']
  const cases = flags.mbit.flatMap(mbit => systems.map(system => ({ system, mbit, receivers })))
  const runs = repetitions * cases.length
  const options = { bytes, hasPeers, isSealed, baseline, warmUpSeconds, seconds, repetitions }
  await warnIfBusy()
  const wire = await withProgress('wire', runs, runs * (SET_UP_SECONDS + warmUpSeconds + seconds), step =>
    runWire(cases, { ...options, onRun: run => step(nameOf(run)) }),
  )
  const output = { version, machine: machine(), ...options, wire }
  process.stdout.write(flags.json ? `${JSON.stringify(output)}\n` : wireTable(wire))
}

const nameOf = ({ system, mbit }: WireCase): string => `${system}, ${thousands(mbit)} Mbit/s`

function wireTable(results: readonly WireResult[]): string {
  const rows = results.map(result => [
    nameOf(result),
    percent(result.goodput),
    percent(result.receiverCores),
    fixed(result.receiverMicrosPerPacket, 1),
    percent(result.senderCores),
    fixed(result.senderMicrosPerPacket, 1),
  ])
  return tableText(['wire', 'goodput %', 'receiver %', 'µs/packet', 'sender %', 'µs/packet'], rows)
}
