// Ends the output of .ci/run: where the time of the tests went, what failed, and the runner's own counts.
// Usage: node summary.mjs FOLDER RUN...
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

const SLOWEST_FILES = 20

const [folder, ...runs] = process.argv.slice(2)
const ofAllRuns = suffix => runs.flatMap(run => JSON.parse(readFileSync(join(folder, `${run}${suffix}.json`), 'utf8')))
const seconds = ms => `${Math.round(ms / 1_000)} s`.padStart(8)

// A simulation waits for the CPU for most of its time. A file with real members mostly waits for timers and processes.
const costMs = ({ project, wallMs, cpuMs }) => (project === 'deterministic' ? cpuMs : wallMs)
const extras = ofAllRuns('-times')
const files = extras.flatMap(({ times }) => times).sort((a, b) => costMs(b) - costMs(a))
console.log('Test files by project: the CPU time of `deterministic`, and the elapsed time of the others.')
for (const name of new Set(files.map(({ project }) => project))) {
  const totalMs = files.reduce((sum, file) => sum + (file.project === name ? costMs(file) : 0), 0)
  console.log(`${seconds(totalMs)}  ${name}`)
}
console.log(`\nThe ${SLOWEST_FILES} slowest files, by the same measure.`)
for (const file of files.slice(0, SLOWEST_FILES))
  console.log(`${seconds(costMs(file))}  ${file.file} (${file.project})`)
console.log()

const reports = ofAllRuns('')
const sum = name => reports.reduce((total, report) => total + report[name], 0)
const results = reports.flatMap(report => report.testResults)
const hasFailed = ({ status }) => status === 'failed'
// The tests of a worker that has crashed stay pending.
const unfinished = results.flatMap(file => file.assertionResults).filter(({ status }) => status === 'pending')
// A file whose import or hook fails has no failed test.
const broken = results.filter(file => hasFailed(file) && !file.assertionResults.some(hasFailed))

// Repeated here, because the simulations have printed thousands of lines since.
for (const file of results.filter(hasFailed)) {
  console.log(`FAILED ${file.name} ${file.message}`)
  for (const { fullName, failureMessages } of file.assertionResults.filter(hasFailed))
    console.log(`  ${fullName}: ${failureMessages.join('\n').slice(0, 1_500)}`)
}
// An error that no test has caught fails the run too.
const unhandled = extras.flatMap(({ errors }) => errors)
for (const { file, text } of unhandled) console.log(`UNHANDLED in ${file}: ${text.slice(0, 1_500)}`)
const failed = sum('numFailedTests') + unfinished.length + broken.length + unhandled.length
if (sum('numPendingTests') > 0) console.log(`${sum('numPendingTests')} skipped`)
console.log(`${sum('numPassedTests')} passed, ${failed} failed`)
