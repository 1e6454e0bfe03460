import { readdirSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { pictureOf, scalePictureOf } from './picture.mjs'
import { summaryTable } from './summary.mjs'
import { headlineTable, machineText, sectionTable, sickTable, usualMachine } from './tables.mjs'

const at = path => new URL(path, import.meta.url)
const textOf = path => readFileSync(at(`../../${path}`), 'utf8')

/** A section's table goes to the main page, unless a further page has its markers. */
const MAIN_PAGE = 'docs/performance.md'
const RESULTS_PAGE = 'bench/results.md'
const PLATFORMS_PAGE = 'docs/operations/platforms.md'
const FURTHER_PAGES = [RESULTS_PAGE, PLATFORMS_PAGE]

export const RESULTS = at('results.json')
/** The URL of each section's module, by name. */
export const SECTIONS = new Map(
  readdirSync(at('sections')).map(file => [basename(file, '.mjs'), at(`sections/${file}`)]),
)

export const readResults = () => JSON.parse(readFileSync(RESULTS, 'utf8'))

/** Yields the URL of each document, its text as generated from `results`, and any markers that it lacks. */
export function* documents(results) {
  const pageOf = name => FURTHER_PAGES.find(path => textOf(path).includes(`<!-- ${name} -->`)) ?? MAIN_PAGE
  const tablesOf = (path, machine) =>
    [...SECTIONS.keys()]
      .filter(name => pageOf(name) === path)
      .map(name => [name, sectionTable(name, results[name], machine)])
  const machine = usualMachine(results)
  yield filled(MAIN_PAGE, [['machine', machineText(results)], ...tablesOf(MAIN_PAGE, machine)])
  yield filled(RESULTS_PAGE, [['summary', summaryTable(results)], ...tablesOf(RESULTS_PAGE, machine)])
  yield filled(PLATFORMS_PAGE, tablesOf(PLATFORMS_PAGE))
  yield filled('docs/operations/failures.md', [['sick-main', sickTable(results.sick)]])
  yield [at('../../docs/performance.svg'), pictureOf(results), []]
  yield [at('../../docs/scale.svg'), scalePictureOf(results), []]
  yield filled('README.md', [['headline', headlineTable(results)]])
}

function filled(path, blocks) {
  const url = at(`../../${path}`)
  let text = textOf(path)
  const problems = []
  for (const [name, content] of blocks) {
    const [open, close] = [`<!-- ${name} -->`, `<!-- /${name} -->`]
    const [from, to] = [text.indexOf(open), text.indexOf(close)]
    if (from < 0 || to < from) problems.push(`${path} needs the lines ${open} and ${close}`)
    else text = `${text.slice(0, from)}${open}\n${content}${text.slice(to)}`
  }
  return [url, text, problems]
}
