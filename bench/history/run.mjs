import { Argument, Option, program } from 'commander'
import { positive, whole } from '../harness/flags.mjs'
import { printRounds } from '../harness/print-rounds.mjs'
import { requireServers } from '../stores/stores.mjs'
import * as live from './live.mjs'
import * as past from './past.mjs'
import { SYSTEMS } from './systems.mjs'

const PARTS = { past, live }

const sizes = text => text.split(',').map(positive)

program
  .name('node bench/history/run.mjs')
  .description('compare subscriptions that have `from` with consumers of JetStream')
  .addArgument(new Argument('<part>', 'live needs root').choices(Object.keys(PARTS)))
  .addOption(new Option('--only <system>', 'default: both').choices(Object.keys(SYSTEMS)))
  .option('--rounds <n>', 'number of measurements of each row', whole, 3)
  .option('--message-bytes <n>', 'size of the text in a message', whole, past.SETTINGS.messageBytes)
  .option('--log-megabytes <n,...>', 'past: sizes of the logs', sizes, past.SETTINGS.logMegabytes)
  .option('--seconds <n>', 'live: duration of each measurement', positive, live.SETTINGS.seconds)
  .option('--warm-up-seconds <n>', 'live: duration of the warm-up', positive, live.SETTINGS.warmUpSeconds)
  .option('--consumers <n>', 'live: number of consumers', whole, live.SETTINGS.consumers)
  .option('--mbit <n>', 'live: rate of each link', positive, live.SETTINGS.mbit)
  .parse()

const { only, rounds, ...settings } = program.opts()
const { measure, SETTINGS, COLUMNS } = PARTS[program.args[0]]
const systems = only === undefined ? Object.values(SYSTEMS) : [SYSTEMS[only]]
await printRounds(measureChosen(), rounds, COLUMNS)

async function* measureChosen() {
  requireServers(systems)
  yield* measure(systems, { ...SETTINGS, ...settings })
}
