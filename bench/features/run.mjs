// Measures the operations of each feature at several sizes, to find those that are slow or slow down as they grow.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { program } from 'commander'
import { Forked } from '../../build/bench/harness/forked.js'
import { inRounds } from '../../build/bench/harness/rounds.js'
import { positive } from '../harness/flags.mjs'
import { ROWS } from './rows/index.mjs'
import { headLine, rowLines } from './table.mjs'

const THIS_BUILD = fileURLToPath(new URL('../..', import.meta.url))
const ROW_PROCESS = new URL('./row-process.mjs', import.meta.url)
const WARM_UP_MS = 1_000

program
  .name('node bench/features/run.mjs')
  .argument('[names...]', 'measure only the rows whose names contain one of these texts')
  .option('--baseline <dir>', 'also measure this built checkout of another commit')
  .option('--rounds <n>', 'measure each size this often, and take the median', positive, 1)
  .option('--list', 'print the names of the rows')
  .option('--smoke', 'measure only the smallest size, without a warm-up')
  .parse()

const [texts] = program.processedArgs
const { baseline, rounds, list, smoke } = program.opts()
const builds = baseline === undefined ? [THIS_BUILD] : [THIS_BUILD, resolve(baseline)]
const rows = ROWS.filter(({ name }) => texts.length === 0 || texts.some(text => name.includes(text)))
for (const dir of builds)
  if (!existsSync(resolve(dir, 'dist/src/index.js'))) program.error(`${dir} has no build of tutti: run npm ci there`)
for (const text of texts)
  if (!rows.some(({ name }) => name.includes(text))) program.error(`no row has "${text}" in its name: see --list`)

if (list) console.log(rows.map(({ name }) => name).join('\n'))
else {
  console.log(headLine(baseline !== undefined))
  for (const row of rows) {
    const cells = await measure(row)
    console.log(rowLines(row, cells).join('\n'))
    if (cells.some(({ ours }) => ours.value === undefined)) process.exitCode = 1
  }
}

/** Each build has a new process for the row. The processes take turns, so drift affects them alike. */
async function measure({ name, sizes, needsWarmUp = true }) {
  const warmUpMs = needsWarmUp && !smoke ? WARM_UP_MS : 0
  const sides = builds.map(dir => ({ child: new Forked(ROW_PROCESS, { dir, name, warmUpMs }) }))
  try {
    await Promise.all(sides.map(({ child }) => child.next()))
    const cells = []
    // The compiler is still at work in the first measurement. At the smallest size, that would hide any growth.
    for (const size of smoke ? [sizes[0]] : sizes.toReversed()) {
      const [ours, theirs] = await inRounds(sides, { repetitions: rounds }, ({ child }) => child.ask(size))
      cells.unshift({ size, ours, theirs })
    }
    return cells
  } finally {
    for (const { child } of sides) await child.stop()
  }
}
