import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Argument, InvalidArgumentError, program } from 'commander'
import { documents, RESULTS, readResults, SECTIONS } from './documents.mjs'
import { measureSections } from './measure.mjs'
import { sectionTable } from './tables.mjs'

program
  .name('npm run bench:docs --')
  .description('measure, and regenerate the figures of docs/performance.md and README.md')
  .addArgument(new Argument('[sections...]', 'default: all').choices([...SECTIONS.keys()]))
  .option('--rounds <n>', 'number of rounds in each section (default: 3 in most)', positive)
  .option('--minutes <n>', 'time limit; sections run fewer rounds to keep it', positive, 19.5)
  .option('--smoke', 'run one tiny round, print it, and save nothing')
  .option('--render', 'regenerate the documents from results.json without measuring')
  .parse()

const options = program.opts()
const chosen = [...SECTIONS].filter(([name]) => program.args.length === 0 || program.args.includes(name))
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
  render()
  execFileSync('npx', ['--no', 'biome', 'format', '--write', fileURLToPath(RESULTS)])
}

function render() {
  for (const [file, text, problems] of documents(readResults())) {
    writeFileSync(file, text)
    report(problems)
  }
}

function positive(text) {
  if (!(Number(text) > 0)) throw new InvalidArgumentError('It must be a positive number.')
  return Number(text)
}
