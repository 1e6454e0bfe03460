import { Command } from 'commander'
import { TuttiError } from 'tutti'
import { BROKER_NAMES, type BrokerName, brokerVersion, whyNoBroker } from '../../../bench/feed/brokers.js'
import type { FeedSystem } from '../../../bench/feed/clients.js'
import { type FeedCase, type FeedResult, runFeed } from '../../../bench/feed/run.js'
import { version } from '../../base/version.js'
import { thousands } from '../columns.js'
import { listOf } from '../member-options.js'
import { addComparisonOptions, allWithin, type ComparisonFlags, releaseIn, within } from './flags.js'
import { fixed, machine, tableText, warnIfBusy, withProgress } from './output.js'

interface FeedFlags extends ComparisonFlags {
  readonly rates: readonly number[]
}

const WARM_UP_SECONDS = 6
/** The approximate time that it takes to start the processes. */
const SET_UP_SECONDS = 0.5
/** With fewer messages in a measurement, one more or less would change every figure by over a tenth. */
const MESSAGES_MIN = 10

export function feedCommand(): Command {
  const command = new Command('feed')
    .description('measure the CPU cost and latency of a modest feed, next to bare UDP, NATS and Redis')
    .option(
      '--rates <n>',
      'messages per second, comma-separated',
      listOf(rates => allWithin(rates, 1, 10_000)),
      [1_000, 100],
    )
    .option('--bytes <n>', 'size of a message', text => within(text, 8, 8_192), 100)
    .addHelpText(
      'after',
      `
One process publishes at a steady rate, each message by itself, and two others
subscribe. All traffic stays on loopback. Bare UDP is multicast that repairs
nothing. NATS needs nats-server and the package @nats-io/transport-node, and
Redis needs redis-server and ioredis; without them, their rows are left out.

messages/s  what the slower subscriber gets
all µs      CPU time of all processes for a message, the broker included
publisher   the publisher's part of that
subscriber  the part of one subscriber
p50, p99    from the publisher's call to a subscriber's listener, in ms

Examples:
  tutti bench feed
  tutti bench feed --rates 1000 --warm-up 25 --baseline ../tutti-0.11`,
    )
  return addComparisonOptions(command, WARM_UP_SECONDS).action(measure)
}

async function measure(flags: FeedFlags): Promise<void> {
  const { rates, bytes, baseline, warmUp: warmUpSeconds, seconds, repetitions } = flags
  if (Math.min(...rates) * seconds < MESSAGES_MIN)
    throw new TuttiError('ERR_TUTTI_OPTION', `a measurement needs ${MESSAGES_MIN} messages; raise --seconds or --rates`)
  if (baseline !== undefined) await releaseIn(baseline)

  const brokers = installedBrokers()
  const builds: FeedSystem[] = baseline === undefined ? ['tutti'] : ['tutti', 'baseline']
  const cases = rates.flatMap(rate => [...builds, 'bare UDP' as const, ...brokers].map(system => ({ system, rate })))
  const runs = repetitions * cases.length
  const options = { bytes, baseline, warmUpSeconds, seconds, repetitions }
  await warnIfBusy()
  const feed = await withProgress('feed', runs, runs * (SET_UP_SECONDS + warmUpSeconds + seconds), step =>
    runFeed(cases, { ...options, onRun: run => step(nameOf(run)) }),
  )
  const servers = Object.fromEntries(brokers.map(name => [name, brokerVersion(name)]))
  const output = { version, machine: machine(), servers, ...options, feed }
  process.stdout.write(flags.json ? `${JSON.stringify(output)}\n` : feedTable(feed))
}

/** Says on standard error how to get the others. */
function installedBrokers(): BrokerName[] {
  return BROKER_NAMES.filter(name => {
    const obstacle = whyNoBroker(name)
    if (obstacle !== undefined) process.stderr.write(`skipping ${name}: ${obstacle}\n`)
    return obstacle === undefined
  })
}

const nameOf = ({ system, rate }: FeedCase): string => `${system}, ${thousands(rate)}/s`

function feedTable(results: readonly FeedResult[]): string {
  const rows = results.map(result => [
    nameOf(result),
    ...[result.messagesPerSecond, result.totalMicros, result.publisherMicros, result.subscriberMicros].map(thousands),
    fixed(result.p50Ms, 3),
    fixed(result.p99Ms, 3),
  ])
  return tableText(['feed', 'messages/s', 'all µs', 'publisher', 'subscriber', 'p50 ms', 'p99 ms'], rows)
}
