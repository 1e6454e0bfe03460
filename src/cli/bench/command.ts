import { writeFile } from 'node:fs/promises'
import { Command, InvalidArgumentError } from 'commander'
import { reportPicture, SCALE_SIZES } from 'tutti/bench'
import { version } from '../../base/version.js'
import { atLeast, listOf, positiveNumber, wholeNumber } from '../member-options.js'
import { feedCommand } from './feed.js'
import { allWithin, membersOf, SIZE_MAX, takeFlagsOfParent, within } from './flags.js'
import { lanCommand } from './lan.js'
import { linksCommand } from './links.js'
import { machine } from './output.js'
import { benchQuickly, quickCommand } from './quick.js'
import { type BenchFlags, runWorkloads, WORKLOADS, type WorkloadName } from './run.js'
import { tablesOf } from './tables.js'
import { wireCommand } from './wire.js'

export function benchCommand(): Command {
  return new Command('bench')
    .description('measure throughput, latency and failover, on this machine or between your hosts')
    .argument('[workloads...]', 'see below (default: all; without any argument on a terminal: quick)', addWorkload)
    .option(
      '--sizes <bytes>',
      'message sizes, comma-separated (default: 100,1000,8000; api: 100,1000; logs, encryption: 1000)',
      listOf(sizesOf),
    )
    .option(
      '--loss <percents>',
      'percentages of lost packets for loss, comma-separated',
      listOf(lossesOf),
      [0, 1, 5, 10],
    )
    .option('--members <n>', 'number of member processes', membersOf, 4)
    .option('--groups <sizes>', 'group sizes for scale, comma-separated', listOf(groupsOf), [...SCALE_SIZES])
    .option('--voters-max <n>', 'the votersMax option for scale', text => within(text, 3, GROUP_MAX), 7)
    .option('--seconds <s>', 'duration of each measurement', positiveNumber, 5)
    .option('--samples <n>', 'number of latencies to measure at each load', atLeast(1), 5000)
    .option('--repetitions <n>', 'number of runs; the result is their median (default: 3; 10 in failover)', atLeast(1))
    .option(
      '--no-trains',
      'send one packet per system call in throughput and order, as on systems without UDP segmentation',
    )
    .option('--json', 'print one JSON object')
    .option('--svg <file>', 'draw the results of api, throughput or order, latency, loss and scale')
    .addCommand(quickCommand().exitOverride())
    .addCommand(lanCommand().exitOverride())
    .addCommand(wireCommand().exitOverride())
    .addCommand(feedCommand().exitOverride())
    .addCommand(linksCommand().exitOverride())
    .addHelpText(
      'after',
      `
Workloads, with their aliases. All members run on this machine:
  api           w0  listeners, 'for await' and awaited sends
  throughput    w1  FIFO order, compared with UDP without a protocol
  order         w2  causal, total and safe total order, compared with FIFO
  latency       w3  total order at 0, 10, 50 and 80 % of the highest rate
  failover      w4  view changes after kills, stops and joins
  loss          w5  goodput under packet loss; needs root, ip, nft and ethtool
  logs          w6  each level of sync, with logs in TMPDIR
  transactions  w7  each commit protocol, compared with map.set
  byzantine     w8  with and without a faulty member
  encryption    w9  compared with a plain group, with and without koffi
  all               all of the above, in about 20 minutes
  scale             simulated groups; 1,000 members take minutes and 3 GB

Examples:
  tutti bench lan --members 3
  tutti bench api --sizes 1000 --seconds 1 --repetitions 1
  tutti bench order latency --json > results.json
  tutti bench failover --members 8
  tutti bench scale --groups 10,30,100 --svg scale.svg
  tutti bench links '^(one|four)/'
  tutti bench feed
  sudo tutti bench wire
  sudo tutti bench loss --loss 0,5
  sudo tutti bench --svg results.svg`,
    )
    .hook('preAction', (bench, command) => {
      if (command !== bench) takeFlagsOfParent(command)
    })
    .action(runBench)
}

async function runBench(workloads: readonly WorkloadName[], flags: BenchFlags, command: Command): Promise<void> {
  const hasFlags = Object.keys(flags).some(name => command.getOptionValueSource(name) === 'cli')
  if (workloads.length === 0 && !hasFlags && process.stdout.isTTY) return benchQuickly(flags)
  const report = await runWorkloads(workloads.length > 0 ? workloads : WORKLOADS, flags)
  const { members, seconds, repetitions } = flags
  const output = { version, machine: machine(), members, seconds, repetitions, ...report }
  process.stdout.write(flags.json ? `${JSON.stringify(output)}\n` : tablesOf(report).join('\n'))
  // The picture comes last, so that the results are printed even if the file cannot be written.
  if (flags.svg !== undefined) await writeFile(flags.svg, reportPicture(output))
}

function addWorkload(text: string, earlier: readonly WorkloadName[] = []): WorkloadName[] {
  if (text === 'all') return [...earlier, ...WORKLOADS]
  const name = text === 'scale' ? text : WORKLOADS.find((each, i) => text === each || text === `w${i}`)
  if (name === undefined) throw new InvalidArgumentError(`The workloads are ${WORKLOADS.join(', ')} and scale.`)
  return [...earlier, name]
}

function sizesOf(sizes: readonly string[]): number[] {
  return sizes.map(size => {
    const bytes = wholeNumber(size)
    if (bytes < 1 || bytes > SIZE_MAX) throw new InvalidArgumentError(`A size is from 1 to ${SIZE_MAX} bytes.`)
    return bytes
  })
}

function lossesOf(losses: readonly string[]): number[] {
  const percents = losses.map(loss => wholeNumber(loss.replace(/%$/, '')))
  if (percents.some(percent => percent > 50)) throw new InvalidArgumentError('Losses are whole numbers from 0 to 50.')
  // Sort in ascending order, because each result is compared with that of the lowest loss.
  return percents.sort((a, b) => a - b)
}

/** The largest group that fits into the memory of the simulation. */
const GROUP_MAX = 1_500

const groupsOf = (sizes: readonly string[]): number[] => allWithin(sizes, 3, GROUP_MAX).sort((a, b) => a - b)
