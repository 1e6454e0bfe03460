// Compares the speed of this build with that of another one. The two take short turns, so drift affects both alike.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Argument, program } from 'commander'
import { median } from '../../build/bench/harness/figures.js'
import { alternate, callStep, snapshotStep, withMachines } from '../machines/measure.mjs'
import { compare } from './listeners.mjs'

const THIS_BUILD = fileURLToPath(new URL('../..', import.meta.url))
// Four processes share the cores with their compilers, which are still busy after a shorter warm-up.
const FULL = { warmUpSeconds: 6, turns: 8, turnSeconds: 0.3, calls: 25_000, objects: 50_000 }
const SMOKE = { ...FULL, warmUpSeconds: 0.05, turns: 1, turnSeconds: 0.05, calls: 300, objects: 100 }

const reading = shape => async (other, settings) => {
  const [theirs, ours] = await compare([other, THIS_BUILD], { members: 4, bytes: 1_000, ...shape, ...settings })
  return {
    rate: ours.messagesPerSecond / theirs.messagesPerSecond,
    'CPU per delivery': ours.cpuUsPerDelivery / theirs.cpuUsPerDelivery,
  }
}

const timing = stepOf => async (other, settings) => {
  const race = async (...groups) =>
    alternate(settings.turns, await Promise.all(groups.map(members => stepOf(members, settings))))
  const [theirMs, ourMs] = await withMachines(theirs => withMachines(ours => race(theirs, ours)), other)
  return { rate: theirMs / ourMs }
}

const calling = call => timing((members, { calls }) => callStep(members, call, calls))

/** Each workload returns figures of this build, divided by those of the other. */
const WORKLOADS = {
  message: reading({ reader: 'message' }),
  batch: reading({ reader: 'batch' }),
  iterator: reading({ reader: 'iterator' }),
  'small-message': reading({ reader: 'message', bytes: 100 }),
  'small-batch': reading({ reader: 'batch', bytes: 100 }),
  strings: reading({ reader: 'text', bytes: 100 }),
  topics: reading({ reader: 'topics', members: 3, bytes: 100 }),
  production: reading({ reader: 'message', members: 3, isProduction: true }),
  'map.set': calling('set'),
  'replica.send': calling('plain'),
  'bus.publish': calling('publish'),
  snapshot: timing((members, { objects }) => snapshotStep(members, objects)),
}

program
  .name('node bench/compare/run.mjs')
  .argument('<dir>', 'a built checkout of another commit')
  .addArgument(new Argument('[workloads...]').choices(Object.keys(WORKLOADS)).default(['message', 'map.set']))
  .option('--rounds <n>', 'number of rounds, each with new processes', Number, 5)
  .option('--warm-up <seconds>', 'warm up the readers of each build for this long', Number, FULL.warmUpSeconds)
  .option('--smoke', 'run tiny rounds')
  .parse()

const [dir, names] = program.processedArgs
const { rounds, warmUp, smoke } = program.opts()
if (!existsSync(resolve(dir, 'dist/src/index.js'))) program.error(`${dir} has no build of tutti: run npm ci there`)
if (!Number.isInteger(rounds) || rounds < 1) program.error('--rounds must be a whole number above 0')
if (!(warmUp > 0)) program.error('--warm-up must be a number above 0')
const settings = smoke ? SMOKE : { ...FULL, warmUpSeconds: warmUp }

console.log(`This build relative to ${dir}: median (range)`)
for (const name of names) {
  const runs = []
  while (runs.length < rounds) runs.push(await WORKLOADS[name](resolve(dir), settings))
  for (const figure of Object.keys(runs[0])) {
    const ratios = runs.map(run => run[figure])
    const [middle, low, high] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map(each => each.toFixed(2))
    console.log(`${name}, ${figure}: ${middle} (${low}–${high})`)
  }
}
