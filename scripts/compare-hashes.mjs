// `npm run hashes -- BASE [OTHER]` runs the same seeds of the simulator at two commits, and compares `sim.hash`. Equal
// hashes mean that every datagram and event was the same, at the same simulated time.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { InvalidArgumentError, Option, program } from 'commander'
import { WORKLOADS } from '../build/src/cli/sim.js'
import { withReleases } from '../test/compat/load-releases.mjs'

const ROOT = join(import.meta.dirname, '..')
const VARIANTS = ['plain', 'logs', 'mixed']

function wholeNumber(text) {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('It must be a whole number of at least 1.')
  return Number(text)
}

program
  .name('npm run hashes --')
  .argument('<base>', 'a commit')
  .argument('[other]', 'another commit (default: the working tree)')
  .addOption(new Option('--workloads <names...>', 'the workloads to run').choices(WORKLOADS).default(WORKLOADS, 'all'))
  .addOption(
    new Option('--variants <names...>', 'without flags, with --logs, or with --release of the newest release')
      .choices(VARIANTS)
      .default(VARIANTS, 'all'),
  )
  .option('--seed <first>', 'the first seed', wholeNumber, 1)
  .option('--seeds <count>', 'the number of seeds of each workload and variant', wholeNumber, 20)
  .parse()
const { workloads, variants, seed, seeds } = program.opts()

/** Builds are cached by commit, so a name such as HEAD must be resolved first. */
function commitOf(name) {
  const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`]
  const { status, stdout } = spawnSync('git', args, { cwd: ROOT, encoding: 'utf8' })
  if (status !== 0) program.error(`error: ${name} is not a commit`, { exitCode: 2 })
  return stdout.trim()
}

function hashesAt(dir, flags) {
  const args = [join(dir, 'dist/src/cli/main.js'), 'sim', ...flags, '--seed', seed, '--seeds', seeds, '--json']
  const { stdout, stderr } = spawnSync(process.execPath, args.map(String), { encoding: 'utf8', maxBuffer: Infinity })
  // A run that breaks a guarantee has a hash too.
  if (!stdout) program.error(`error: tutti sim ${flags.join(' ')} has failed in ${dir}:\n${stderr}`, { exitCode: 2 })
  return JSON.parse(stdout).hashes
}

const commits = program.args.map(commitOf)
const [dirs, release] = await withReleases(({ buildRelease, PREVIOUS_RELEASE }) => [
  commits.map(commit => buildRelease(commit)),
  variants.includes('mixed') ? buildRelease(PREVIOUS_RELEASE) : undefined,
])
const flagsOf = { plain: [], logs: ['--logs'], mixed: ['--release', release] }

for (const workload of workloads)
  for (const variant of variants) {
    const flags = ['--workload', workload, ...flagsOf[variant]]
    const [before, after] = [dirs[0], dirs[1] ?? ROOT].map(dir => hashesAt(dir, flags))
    const changed = before.flatMap((hash, i) => (hash === after[i] ? [] : seed + i))
    if (changed.length === 0) console.log(`equal      ${workload}, ${variant}`)
    else {
      process.exitCode = 1
      console.log(`DIFFERENT  ${workload}, ${variant}: ${changed.length} of ${seeds} seeds`)
      console.log(`           tutti sim ${flags.join(' ')} --seed ${changed[0]} --trace run.txt`)
    }
  }
