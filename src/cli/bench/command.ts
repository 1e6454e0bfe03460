import { writeFile } from 'node:fs/promises'
import { Argument, Command, InvalidArgumentError, Option } from 'commander'
import { reportPicture, SCALE_SIZES } from 'tutti/bench'
import { endWithReader } from '../exit.js'
import { atLeast, positiveNumber, wholeNumber } from '../member-options.js'
import { version } from '../version.js'
import { feedCommand } from './feed.js'
import { listWithin, refuseFlagsOfParent, within } from './flags.js'
import { linksCommand } from './links.js'
import { machine } from './output.js'
import { type BenchFlags, runWorkloads, WORKLOADS, type WorkloadName } from './run.js'
import { tablesOf } from './tables.js'
import { wireCommand } from './wire.js'

const WORDS =
  'w0: ordinary programs, w1: throughput, w2: by order, w3: latency, w4: failover and joins, w5: goodput under loss, w6: message logs, w7: transactions, w8: Byzantine mode, w9: encrypted groups, scale: large groups'

export function benchCommand(): Command {
  return new Command('bench')
    .description('measure throughput, latency, failover and goodput under loss on this machine')
    .addArgument(new Argument('[workloads...]', WORDS).choices([...WORKLOADS, 'scale']).default(WORKLOADS, 'w0 to w9'))
    .option(
      '--sizes <bytes>',
      'message sizes, comma-separated (default: 100,1000 in w0; 100,1000,8000 in w1, w2; 1000 in w6, w9)',
      sizesOf,
    )
    .option('--loss <percents>', 'packet loss in w5, in percent, comma-separated', lossesOf, [0, 1, 5, 10])
    .option('--members <n>', 'number of member processes', membersOf, 4)
    .option('--groups <sizes>', 'group sizes for scale, comma-separated', groupsOf, [...SCALE_SIZES])
    .option('--voters-max <n>', 'the votersMax option for scale', text => within(text, 3, GROUP_MAX), 7)
    .option('--seconds <s>', 'duration of each measurement', positiveNumber, 5)
    .option('--samples <n>', 'number of latencies that w3 measures at each load', atLeast(1), 5000)
    .option('--repetitions <n>', 'number of runs; the result is their median (default: 3; 10 in w4)', atLeast(1))
    .addOption(
      new Option('--api <api>', 'deprecated, use w0: the listener in w1, w2, w3 and w5').choices(['batch', 'message']),
    )
    .option('--no-trains', 'send one packet per system call in w1 and w2, as on systems without UDP segmentation')
    .option('--json', 'print one JSON object')
    .option('--svg <file>', 'draw the results of w0, w1 or w2, w3, w5 and scale')
    .addCommand(wireCommand().exitOverride())
    .addCommand(feedCommand().exitOverride())
    .addCommand(linksCommand().exitOverride())
    .addHelpText(
      'after',
      `
All members send as fast as flow control permits, over loopback multicast in
packets of 1,400 bytes. Throughput is the number of messages that one member
delivers, from all senders together. Every listener reads a byte of each
message.

W0: ordinary programs in FIFO order: a 'message' listener that reads
    message.data, 'for await', and awaited sends. They are compared with a
    'batch' listener, which all other workloads use.
W1: FIFO order; and one sender to one receiver with 1,000 bytes. The ceiling is
    a program that sends over the bare port with a window and acknowledgements,
    but without a protocol.
W2: causal, total and safe total order, compared with FIFO order.
W3: time from the sending of a message in total order to its delivery at the
    sender, one message at a time: without load, and with a load of 10, 50 and
    80 % of the highest rate. The reference is a round trip over the bare port.
W4: members with steady traffic are killed and stopped, and others join: time
    until the last member has the new view, and the longest time between two
    deliveries.
W5: FIFO and total order with 1,000 bytes between network namespaces, where each
    receiver loses packets at random. Needs root, ip, nft and ethtool. The
    namespaces are removed afterwards; the machine's own network does not
    change.
W6: safe total order with message logs at each level of sync, compared with the
    same group without logs. The logs are in the directory for temporary files
    (TMPDIR), and are removed afterwards.
W7: transactions with each commit protocol, interleaved with map.set: always
    three participants, of which one keeps 100 calls in flight.
W8: the Byzantine mode with 1,000 bytes, compared with total order; with a
    faulty member whose key runs in two processes; and the pause after the
    primary is killed. --members is rounded down to 4, 7, 10 ...
W9: FIFO order in an encrypted group, compared with a plain one, with and
    without koffi.
scale: the real engine in the simulator, with votersMax and, up to 100 members,
    without it: the start of all members at once, idle traffic, the reports and
    the goodput of one sender, and the view change after a silent failure. A
    thousand members take minutes and about 3 GB of memory.

Examples:
  tutti bench w0 --sizes 1000 --seconds 1 --repetitions 1
  tutti bench w2 w3 --json > results.json
  tutti bench w4 --members 8
  tutti bench scale --groups 10,30,100 --svg scale.svg
  tutti bench links '^(one|four)/'
  tutti bench feed
  sudo tutti bench wire
  sudo tutti bench w5 --loss 0,5
  sudo tutti bench --svg results.svg`,
    )
    .hook('preAction', (bench, command) => {
      if (command !== bench) refuseFlagsOfParent(command)
      endWithReader()
    })
    .action(runBench)
}

async function runBench(workloads: readonly WorkloadName[], flags: BenchFlags): Promise<void> {
  const report = await runWorkloads(workloads, flags)
  const { members, seconds, repetitions } = flags
  const output = { version, machine: machine(), members, seconds, repetitions, ...report }
  process.stdout.write(flags.json ? `${JSON.stringify(output)}\n` : tablesOf(report).join('\n'))
  // The picture comes last, so that the results are printed even if the file cannot be written.
  if (flags.svg !== undefined) await writeFile(flags.svg, reportPicture(output))
}

/** Largest message that a group accepts by default. */
const SIZE_MAX = 16_777_216

function sizesOf(text: string): number[] {
  return text.split(',').map(size => {
    const bytes = wholeNumber(size)
    if (bytes < 1 || bytes > SIZE_MAX) throw new InvalidArgumentError(`A size is from 1 to ${SIZE_MAX} bytes.`)
    return bytes
  })
}

function lossesOf(text: string): number[] {
  const percents = text.split(',').map(wholeNumber)
  if (percents.some(percent => percent > 50)) throw new InvalidArgumentError('Losses are whole numbers from 0 to 50.')
  // Sort in ascending order, because each result is compared with that of the lowest loss.
  return percents.sort((a, b) => a - b)
}

/** The largest group that fits into the memory of the simulation. */
const GROUP_MAX = 1_500

const groupsOf = (text: string): number[] => listWithin(text, 3, GROUP_MAX).sort((a, b) => a - b)

const membersOf = (text: string): number => within(text, 2, 32)
