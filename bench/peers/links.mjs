// Runs tutti, TCP and NORM in turn on links of 100 Mbit/s between network namespaces. See README.md.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Argument, program } from 'commander'
import { whyNoShapedLinks } from '../../build/bench/harness/namespaces/availability.js'
import { removeAtEnd } from '../../build/bench/harness/namespaces/teardown.js'
import { positive } from '../harness/flags.mjs'
import { Norm } from './norm.mjs'
import { aptLine } from './packages.mjs'
import { COMPARED, compareOnLinks } from './shaped.mjs'

const NAMES = Object.keys(COMPARED)

program
  .name('node bench/peers/links.mjs')
  .description('measure tutti, TCP and NORM in turn on links of 100 Mbit/s; needs root')
  .addArgument(new Argument('[scenarios...]').choices(NAMES).default(NAMES, 'all'))
  .option('--seconds <s>', 'duration of each measurement', positive, 5)
  .option('--repetitions <n>', 'number of runs', positive, 1)
  .parse()

const { seconds, repetitions } = program.opts()
const norm = new Norm()
const obstacle = whyNoShapedLinks()
if (obstacle !== undefined) program.error(obstacle)
if (!norm.isInstalled) program.error(`packages are missing: ${aptLine(norm.packages)}`)
const folder = mkdtempSync(join(tmpdir(), 'tutti-peers-'))
removeAtEnd({ remove: () => rmSync(folder, { recursive: true, force: true }) })
norm.prepare(folder)

const print = ([scenario, name, ...figures]) =>
  console.log(`${scenario.padEnd(15)}${name.padEnd(11)}${figures.map(cell => cell.padStart(11)).join('')}`.trimEnd())
const percent = share => (share === undefined ? '' : (100 * share).toFixed(1))

print(['links', 'program', 'goodput %', 'wire', 'TCP %'])
for (let i = 0; i < repetitions; i++) {
  for await (const [name, contender, figures] of compareOnLinks(program.processedArgs[0], seconds, norm)) {
    if (figures === null) process.exitCode = 1
    const cells = figures && [percent(figures.goodput), figures.wireBytesPerByte.toFixed(2), percent(figures.tcpShare)]
    print([COMPARED[name], contender, ...(cells ?? ['failed'])])
  }
}
