import { readFileSync, writeFileSync } from 'node:fs'
import { pageWith } from './document-tables.js'
import { reportPicture } from './picture/picture.js'
import type { BenchOutput } from './report.js'

/*
 * node dist/bench/report/document.js RESULTS.json ...
 * Writes results of `tutti bench --json` into the tables of docs/performance.md, and draws docs/performance.svg. Several files
 * may hold different workloads. Run it in the root of the repository.
 */
const PAGE = 'docs/performance.md'
const PICTURE = 'docs/performance.svg'

const outputs = process.argv.slice(2).map(file => JSON.parse(readFileSync(file, 'utf8')) as BenchOutput)
const merged: BenchOutput = Object.assign({}, ...outputs, {
  programs: outputs.flatMap(({ programs }) => programs),
  results: outputs.flatMap(({ results }) => results),
})
writeFileSync(PAGE, pageWith(readFileSync(PAGE, 'utf8'), merged))
writeFileSync(PICTURE, reportPicture(merged))
