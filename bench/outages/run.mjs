import { Argument, InvalidArgumentError, Option, program } from 'commander'
import { labelOf } from '../stores/stores.mjs'
import { measure } from './measure.mjs'
import { OUTAGES } from './outages.mjs'
import { SETTINGS } from './settings.mjs'
import { SYSTEMS } from './systems.mjs'

program
  .name('node bench/outages/run.mjs')
  .description('take three servers of tutti and of etcd through the same outages, in network namespaces')
  .addArgument(new Argument('[outages...]', 'default: all of them').choices(Object.keys(OUTAGES)))
  .addOption(new Option('--only <system>', 'leave out the other system').choices(Object.keys(SYSTEMS)))
  .option('--rounds <n>', 'number of runs of each outage', positive, 1)
  .option('--down-seconds <n>', 'how long a reboot takes', positive, SETTINGS.downSeconds)
  .option('--patience-seconds <n>', 'time after which a store needs an operator', positive, SETTINGS.patienceSeconds)
  .parse()

const { only, rounds, ...settings } = program.opts()
const outages = program.args.length === 0 ? Object.values(OUTAGES) : program.args.map(name => OUTAGES[name])
const systems = only === undefined ? Object.values(SYSTEMS) : [SYSTEMS[only]]

try {
  for (let round = 0; round < rounds; round++) {
    for await (const [{ title }, system, figures] of measure(outages, systems, settings))
      console.log(`${title.padEnd(34)} ${labelOf(system).padEnd(12)} ${textOf(figures)}`)
  }
} catch (error) {
  program.error(error.message)
}

function textOf({ firstWriteMs, confirmed, lost, needsOperator }) {
  return [
    firstWriteMs === null
      ? `no write within ${settings.patienceSeconds} s`
      : `writes after ${Math.round(firstWriteMs)} ms`,
    lost === null ? `${confirmed} confirmed writes cannot be read` : `${lost} of ${confirmed} confirmed writes lost`,
    needsOperator ? 'needs an operator' : 'no operator',
  ].join(', ')
}

function positive(text) {
  if (!(Number(text) > 0)) throw new InvalidArgumentError('It must be a positive number.')
  return Number(text)
}
