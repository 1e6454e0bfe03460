// `npm run hashes -- BASE [OTHER]` runs the same seeds of the simulator at two commits, and compares `sim.hash`. Equal
// hashes mean that every datagram and event was the same, at the same simulated time.
import { execFile, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { InvalidArgumentError, Option, program } from 'commander'
import { WORKLOADS } from '../build/src/cli/sim.js'
import { withReleases } from '../test/compat/load-releases.mjs'
import { flagsOf, isPossible, VARIANTS } from '../test/sim/variants.mjs'

const ROOT = join(import.meta.dirname, '..')

function wholeNumber(text) {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a whole number of at least 1.')
  return Number(text)
}

program
  .name('npm run hashes --')
  .argument('<base>', 'a commit')
  .argument('[other]', 'another commit (default: the working tree)')
  .addOption(new Option('--workloads <names...>', 'the workloads to run').choices(WORKLOADS).default(WORKLOADS, 'all'))
  .addOption(new Option('--variants <names...>', 'the variants to run').choices(VARIANTS).default(VARIANTS, 'all'))
  .option(
    '--seed <first>',
    'the first seed of the first variant; each further variant takes the next seeds',
    wholeNumber,
    1,
  )
  .option('--seeds <count>', 'the number of seeds of each workload and variant', wholeNumber, 3)
  .parse()
const { workloads, variants, seed, seeds } = program.opts()

/** Builds are cached by commit, so a name such as HEAD must be resolved first. */
function commitOf(name) {
  const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`]
  const { status, stdout } = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' })
  if (status !== 0) program.error(`error: ${name} is not a commit`, { exitCode: 2 })
  return stdout.trim()
}

/** Resolves with the hashes, or with the error output if the simulator itself has failed. */
function simulate(dir, flags) {
  const args = [join(dir, 'dist/src/cli/main.js'), 'sim', ...flags, '--seeds', String(seeds), '--json']
  return new Promise(resolve =>
    // A run that breaks a guarantee has a hash too, so the exit code does not matter.
    execFile(process.execPath, args, { maxBuffer: Infinity }, (error, stdout, stderr) =>
      resolve(stdout ? { hashes: JSON.parse(stdout).hashes } : { failure: `${dir}:\n${stderr || error}` }),
    ),
  )
}

const commits = program.args.map(commitOf)
const [base, other = ROOT] = await withReleases(({ buildRelease }) => commits.map(commit => buildRelease(commit)))

async function compare(workload, variant, first) {
  const flags = ['--workload', workload, ...(await flagsOf(variant))]
  const [before, after] = await Promise.all([base, other].map(dir => simulate(dir, [...flags, '--seed', `${first}`])))
  const failure = before.failure ?? after.failure
  if (failure !== undefined) {
    process.exitCode = 2
    return console.log(
      `FAILED     ${workload}, ${variant}: tutti sim ${flags.join(' ')} --seed ${first}, in ${failure}`,
    )
  }
  const changed = before.hashes.flatMap((hash, i) => (hash === after.hashes[i] ? [] : first + i))
  if (changed.length === 0) return console.log(`equal      ${workload}, ${variant}`)
  process.exitCode ??= 1
  console.log(`DIFFERENT  ${workload}, ${variant}: ${changed.length} of ${seeds} seeds`)
  console.log(`           tutti sim ${flags.join(' ')} --seed ${changed[0]} --trace run.txt`)
}

if (!workloads.some(workload => variants.some(variant => isPossible(workload, variant))))
  program.error('error: none of these workloads has one of these variants', { exitCode: 2 })
// With the same seeds, all variants would have the same few schedules of faults.
for (const workload of workloads)
  for (const [i, variant] of variants.entries())
    if (isPossible(workload, variant)) await compare(workload, variant, seed + i * seeds)
