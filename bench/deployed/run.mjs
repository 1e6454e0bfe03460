import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { InvalidArgumentError, Option, program } from 'commander'
import { positive, whole } from '../harness/flags.mjs'
import { printRounds } from '../harness/print-rounds.mjs'
import { labelOf, requireServers } from '../stores/stores.mjs'
import { columnsOf, deployedTutti, JETSTREAM, measure, SETTINGS } from './measure.mjs'

program
  .name('node bench/deployed/run.mjs')
  .description('compare an encrypted feed on three `tutti serve` with JetStream, each process on its own host')
  .addOption(new Option('--only <system>', 'default: both').choices(['tutti', 'jetstream']))
  .option('--baseline <dir>', 'add a row for a built checkout of another commit', build)
  .option('--multicast', 'tutti uses multicast instead of `peers`')
  .option('--ordinary-user', "tutti's members run as `nobody`, with receive buffers of 208 KiB")
  .option('--consumers <n>', 'number of consumers', whole, SETTINGS.consumers)
  .option('--message-bytes <n>', 'size of the text in a message', whole, SETTINGS.messageBytes)
  .option('--small-bytes <n>', 'a second size for the full rate', whole, SETTINGS.smallBytes)
  .option('--rate <n>', 'messages per second of the steady feed', positive, SETTINGS.perSecond)
  .option('--in-flight <n>', 'unconfirmed messages at the full rate', whole, SETTINGS.inFlight)
  .option('--rounds <n>', 'number of measurements of each row', whole, 3)
  .option('--paced-seconds <n>', 'duration of the steady feed', positive, SETTINGS.pacedSeconds)
  .option('--seconds <n>', 'duration of the full rate, for each size', positive, SETTINGS.seconds)
  .option('--warm-up-seconds <n>', 'duration of the warm-up of each row', positive, SETTINGS.warmUpSeconds)
  .parse()

const { only, baseline, multicast, ordinaryUser, rate, rounds, ...rest } = program.opts()
const settings = { ...rest, perSecond: rate }
await printRounds(measureChosen(), rounds, columnsOf(settings))

async function* measureChosen() {
  const variant = { isMulticast: multicast, isOrdinaryUser: ordinaryUser }
  const rows = []
  if (only !== 'jetstream') rows.push({ label: 'tutti', system: deployedTutti(variant) })
  if (baseline !== undefined) rows.push({ label: baseline, system: deployedTutti({ ...variant, build: baseline }) })
  if (only !== 'tutti') {
    requireServers([JETSTREAM])
    rows.push({ label: labelOf(JETSTREAM), system: JETSTREAM })
  }
  yield* measure(rows, settings)
}

function build(dir) {
  if (!existsSync(resolve(dir, 'dist/src/cli/main.js')))
    throw new InvalidArgumentError('It has no build of tutti: run npm ci there.')
  return dir
}
