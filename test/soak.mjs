// `npm run soak [-- PART ...] [--seeds N] [--seed FIRST]` runs the long campaigns. It continues after a part has failed.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { Argument, program } from 'commander'
import { WORKLOADS } from '../dist/src/cli/sim.js'

const sim =
  (workload, ...flags) =>
  ({ seed, seeds }) => [
    'dist/src/cli/main.js',
    'sim',
    '--workload',
    workload,
    '--seed',
    seed,
    '--seeds',
    seeds ?? (workload === 'backpressure' ? '500' : '2000'),
    ...flags,
  ]

/** For each part, the arguments of `node`. */
const PARTS = {
  ...Object.fromEntries(WORKLOADS.map(workload => [`seeds:${workload}`, sim(workload)])),
  ...Object.fromEntries(WORKLOADS.map(workload => [`seeds:${workload}-congested`, sim(workload, '--congested')])),
  ...Object.fromEntries(
    ['messages', 'state', 'recovery', 'outages'].flatMap(workload => [
      [`seeds:${workload}-followers`, sim(workload, '--voters-max', '3')],
      [`seeds:${workload}-followers-congested`, sim(workload, '--voters-max', '3', '--congested')],
      [`seeds:${workload}-sealed`, sim(workload, '--sealed')],
    ]),
  ),
  tests: () => ['node_modules/vitest/vitest.mjs', 'run'],
  real: () => ['test/system/real/run.mjs'],
  field: () => ['test/system/field/run.mjs'],
  'field:sealed': () => ['test/system/field/run.mjs', '--sealed'],
  load: () => ['test/system/real/run.mjs', '--load'],
  wine: () => ['test/system/platforms/wine.mjs'],
  mutants: () => ['test/repo/mutants/run.mjs'],
}

program
  .name('npm run soak --')
  .addArgument(new Argument('[parts...]', 'default: all').choices(['seeds', ...Object.keys(PARTS)]))
  .option('--seeds <count>', 'number of seeds for each workload (default: 2000; backpressure: 500)')
  .option('--seed <first>', 'the first seed', '1')
  .parse()

const { args } = program
const isChosen = name => args.length === 0 || args.includes(name) || args.includes(name.split(':')[0])
const summary = []
for (const name of Object.keys(PARTS).filter(isChosen)) {
  console.log(`\n== ${name}`)
  const startMs = performance.now()
  const { status } = spawnSync(process.execPath, PARTS[name](program.opts()), {
    cwd: join(import.meta.dirname, '..'),
    env: { ...process.env, SOAK: '1', npm_lifecycle_event: 'test' },
    stdio: 'inherit',
  })
  if (status !== 0) process.exitCode = 1
  summary.push(`${status === 0 ? 'passed' : 'FAILED'}  ${name} (${Math.round((performance.now() - startMs) / 1000)} s)`)
}
console.log(`\n${summary.join('\n')}`)
