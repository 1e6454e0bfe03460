// `npm run check [-- COMMIT]` is the tier to run before a merge. It continues after a step has failed.
import { spawnSync } from 'node:child_process'
import { program } from 'commander'
import { withReleases } from '../test/compat/load-releases.mjs'
import { testsOf } from './affected-tests.mjs'

/** The output of git, or undefined if it fails. */
function git(...args) {
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' })
  return status === 0 ? stdout.trim() : undefined
}

program
  .name('npm run check --')
  .argument('[commit]', 'run all tests of the folders that differ from it (default: where HEAD left origin or main)')
  .parse()
const base = program.args[0] ?? git('merge-base', 'HEAD', 'origin/HEAD') ?? git('merge-base', 'HEAD', 'main') ?? 'HEAD'
const differing =
  git('diff', '-z', '--name-only', '--no-renames', base, '--') ?? program.error(`error: git knows no commit ${base}`)
const untracked = git('ls-files', '-z', '--others', '--exclude-standard')
const affected = testsOf(`${differing}${untracked}`.split('\0').filter(Boolean))
const release = await withReleases(({ PREVIOUS_RELEASE }) => PREVIOUS_RELEASE)

const tests = (...args) => ['test', '--ignore-scripts', '--', ...args]

const STEPS = [
  { name: 'lint', args: ['run', '-s', 'lint'] },
  { name: 'types', args: ['run', '-s', 'typecheck'] },
  { name: 'the quick tier', args: tests() },
  {
    name: `compatibility with ${release}`,
    args: tests('test/compat', '-t', `${release}|previous release|each archive`),
    FULL: '1',
  },
  { name: 'the everyday programs', args: tests('test/compat/everyday'), FULL: '1' },
  { name: 'one schedule of the drill', args: tests('test/system/drill/campaign', '-t', 'production'), FULL: '1' },
]
if (affected.length > 0)
  STEPS.push({ name: `${affected.length} test files of changed folders`, args: tests(...affected), FULL: '1' })

const summary = affected.length > 0 ? [] : [`No folder with tests differs from ${base}.`]
if (process.getuid?.() !== 0) summary.push('The drill needs root, and was skipped.')
for (const { name, args, FULL = '' } of STEPS) {
  console.log(`\n== ${name}`)
  const startMs = performance.now()
  const { status } = spawnSync(process.execPath, [process.env.npm_execpath, ...args], {
    env: { ...process.env, FULL, SOAK: '' },
    stdio: 'inherit',
  })
  if (status !== 0) process.exitCode = 1
  summary.push(`${status === 0 ? 'passed' : 'FAILED'}  ${name} (${Math.round((performance.now() - startMs) / 1000)} s)`)
}
console.log(`\n${summary.join('\n')}`)
