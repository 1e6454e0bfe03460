import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Argument, InvalidArgumentError, Option, program } from 'commander'
import { positive } from '../harness/flags.mjs'
import { documents, RESULTS, readResults, SECTIONS } from './documents.mjs'
import { measureSections, ROUNDS_MIN } from './measure.mjs'
import { HEADLINE_SECTIONS, sectionTable } from './tables.mjs'

program
  .name('npm run bench:docs --')
  .description('measure, and regenerate the figures of docs/performance.md and README.md')
  .addArgument(new Argument('[sections...]', 'default: all').choices([...SECTIONS.keys()]))
  .addOption(new Option('--except <sections...>', 'leave out these sections').choices([...SECTIONS.keys()]))
  .option('--rounds <n>', 'number of rounds in each section, at least the default', enoughRounds, ROUNDS_MIN)
  .option('--minutes <n>', 'stop after this time; the sections that have not run keep their results', positive)
  .option('--smoke', 'run one tiny round, print it, and save nothing')
  .option('--render', 'regenerate the documents from results.json without measuring')
  .parse()

const options = program.opts()
// The README's figures come first, in case the run is cut short.
const names = program.args.length > 0 ? program.args : [...HEADLINE_SECTIONS, ...SECTIONS.keys()]
const chosen = [...new Set(names)]
  .filter(name => !options.except?.includes(name))
  .map(name => [name, SECTIONS.get(name)])
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1))

if (options.render) render()
else report(await measureSections(chosen, options, save, console.error))

function report(problems) {
  for (const problem of problems) console.error(problem)
  if (problems.length > 0) process.exitCode = 1
}

function save(name, result) {
  console.log(sectionTable(name, result))
  if (options.smoke) return
  writeFileSync(RESULTS, `${JSON.stringify({ ...readResults(), [name]: result }, null, 2)}\n`)
  execFileSync('npx', ['--no', 'biome', 'format', '--write', fileURLToPath(RESULTS)])
  render()
}

function render() {
  for (const [file, text, problems] of documents(readResults())) {
    writeFileSync(file, text)
    report(problems)
  }
}

function enoughRounds(text) {
  if (!Number.isInteger(Number(text)) || Number(text) < ROUNDS_MIN)
    throw new InvalidArgumentError(`It must be a whole number of at least ${ROUNDS_MIN}.`)
  return Number(text)
}
