// Applies each mutant to a copy of the project, runs the suite on it, and prints the test that caught it. Fails if no test
// catches a mutant. `npm run mutants [-- PART OF A NAME]`.
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { mutants } from './mutants.mjs'

const root = fileURLToPath(new URL('../../..', import.meta.url))
/** The tests that must catch the mutants, fastest first. The run of a mutant ends with the first suite that catches it. */
const SUITES = [
  ['test/paxos', 'test/wire', 'test/multicast', 'test/ordering', 'test/engine'],
  ['test/protocol/scenarios', 'test/protocol/adversary'],
  ['test/group', 'test/sim', 'test/log', 'test/protocol/recovery'],
]
const FLAGS = ['--bail=1', '--reporter=json']

function copyProject() {
  const folder = mkdtempSync(join(tmpdir(), 'tutti-mutant-'))
  for (const name of [
    'src',
    'bench',
    'test',
    'proto',
    'examples',
    'package.json',
    'tsconfig.json',
    'vitest.config.ts',
  ]) {
    cpSync(join(root, name), join(folder, name), { recursive: true })
  }
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  symlinkSync(join(root, 'dist'), join(folder, 'dist'))
  return folder
}

/** Finds a mutant whose line was rewritten before the long run begins. */
function check({ name, file, find }) {
  const text = readFileSync(join(root, file), 'utf8')
  if (text.split(find).length !== 2) throw new Error(`mutant "${name}": its text must occur once in ${file}`)
}

function apply(folder, { file, find, replace }) {
  const path = join(folder, file)
  const text = readFileSync(path, 'utf8')
  writeFileSync(
    path,
    text.replace(find, () => replace),
  )
}

/** This limit catches mutants that never end. It must be long enough for a busy machine. */
const SUITE_MS_MAX = 300_000

/** Returns the first test that failed, or null. @param tests  test files that are known to catch the mutant, if any */
function judge(folder, tests) {
  for (const [i, suite] of (tests === undefined ? SUITES : [tests, ...SUITES]).entries()) {
    // Each suite has its own report: a suite that does not end must not seem to have the report of the one before.
    const report = join(folder, `report-${i}.json`)
    const vitest = join(folder, 'node_modules/vitest/vitest.mjs')
    spawnSync(process.execPath, [vitest, 'run', ...suite, ...FLAGS, `--outputFile=${report}`], {
      cwd: folder,
      env: { ...process.env, FULL: '', MUTANT: '1' },
      stdio: 'ignore',
      timeout: SUITE_MS_MAX,
    })
    if (!existsSync(report)) return 'the suite did not end in time'
    const { testResults, success } = JSON.parse(readFileSync(report, 'utf8'))
    if (success) continue
    const failed = testResults.flatMap(file => file.assertionResults).find(({ status }) => status === 'failed')
    const broken = testResults.find(({ status }) => status === 'failed')
    return failed?.fullName ?? broken?.message ?? 'the suite did not end in time'
  }
  return null
}

/** Runs the suite without a mutant, because a suite that fails anyway would catch all of them. */
function control() {
  const folder = copyProject()
  try {
    const failed = judge(folder)
    if (failed === null) return
    console.error(`the suite fails without a mutant: ${failed}`)
    process.exit(1)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

for (const mutant of mutants) check(mutant)
control()
const [, , part = ''] = process.argv
const chosen = mutants.filter(({ name }) => name.includes(part))
let escaped = 0
for (const mutant of chosen) {
  const folder = copyProject()
  try {
    apply(folder, mutant)
    const caughtBy = judge(folder, mutant.tests)
    if (caughtBy === null) escaped++
    console.log(
      `${caughtBy === null ? 'ESCAPED' : 'caught '}  ${mutant.name}${caughtBy === null ? '' : `\n         by: ${caughtBy}`}`,
    )
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
console.log(`${chosen.length - escaped} of ${chosen.length} mutants caught`)
process.exit(escaped === 0 ? 0 : 1)
