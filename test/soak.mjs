// `npm run soak [-- PART ...] [--seeds N] [--seed FIRST]` runs the long campaigns. It continues after a part has failed.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { Argument, Option, program } from 'commander'
import { WORKLOADS } from '../build/src/cli/sim.js'
import { flagsOf, isPossible, VARIANTS } from './sim/variants.mjs'

const sim =
  (workload, variant) =>
  async ({ seed, seeds }) => {
    const count = (variant === 'plain' ? 2_000 : 500) / (workload === 'backpressure' ? 4 : 1)
    const run = ['--workload', workload, '--seed', seed, '--seeds', seeds ?? String(count)]
    return ['dist/src/cli/main.js', 'sim', ...run, ...(await flagsOf(variant))]
  }

/** For each part, the arguments of `node`. */
const PARTS = {
  ...Object.fromEntries(
    VARIANTS.flatMap(variant =>
      WORKLOADS.filter(workload => isPossible(workload, variant)).map(workload => [
        `seeds:${workload}${variant === 'plain' ? '' : `-${variant}`}`,
        sim(workload, variant),
      ]),
    ),
  ),
  tests: () => ['node_modules/vitest/vitest.mjs', 'run'],
  requests: () => ['test/services/requests/matrix/run.mjs'],
  real: () => ['test/system/real/run.mjs'],
  field: () => ['test/system/field/run.mjs'],
  'field:sealed': () => ['test/system/field/run.mjs', '--sealed'],
  drill: ({ seed, seeds = '20' }) => ['test/system/drill/run.mjs', '--seed', seed, '--seeds', seeds],
  load: () => ['test/system/real/run.mjs', '--load'],
  wine: () => ['test/system/platforms/wine.mjs'],
  mutants: () => ['test/repo/mutants/run.mjs'],
}

program
  .name('npm run soak --')
  .addArgument(new Argument('[parts...]', 'default: all').choices(['seeds', ...Object.keys(PARTS)]))
  .option(
    '--seeds <count>',
    'number of seeds for each workload (default: 2000, and 500 of a variant; backpressure: a quarter; drill: 20)',
  )
  .option('--seed <first>', 'the first seed', '1')
  .addOption(
    new Option('--workload <name>', 'run only the seeds of this workload, in every variant').choices(WORKLOADS),
  )
  .parse()

const { args } = program
const { workload } = program.opts()
const isNamed = name => args.length === 0 || args.includes(name) || args.includes(name.split(':')[0])
const isChosen = name => isNamed(name) && (workload === undefined || name.split('-')[0] === `seeds:${workload}`)
const summary = []
for (const name of Object.keys(PARTS).filter(isChosen)) {
  console.log(`\n== ${name}`)
  const startMs = performance.now()
  const { status } = spawnSync(process.execPath, await PARTS[name](program.opts()), {
    cwd: join(import.meta.dirname, '..'),
    env: { ...process.env, SOAK: '1', npm_lifecycle_event: 'test' },
    stdio: 'inherit',
  })
  if (status !== 0) process.exitCode = 1
  summary.push(`${status === 0 ? 'passed' : 'FAILED'}  ${name} (${Math.round((performance.now() - startMs) / 1000)} s)`)
}
console.log(`\n${summary.join('\n')}`)
