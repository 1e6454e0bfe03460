import { program } from 'commander'
import { judge, SITUATIONS } from './judge.mjs'

program
  .description('simulate requests under overload, and with slow or broken workers; exit with 1 if a row misses a bound')
  .argument('[rows...]', 'regular expressions for the names of rows (default: all)')
  .option('--seeds <count>', 'number of seeds for each row', '3')
  .parse()

const patterns = program.args.map(pattern => new RegExp(`^(${pattern})$`))
const isChosen = name => patterns.length === 0 || patterns.some(pattern => pattern.test(name))
if (![...SITUATIONS.keys()].some(isChosen))
  program.error(`no such row. The rows are: ${[...SITUATIONS.keys()].join(' ')}`)

for (const [name, { text }] of [...SITUATIONS].filter(([name]) => isChosen(name))) {
  console.log(`${name}: ${text}`)
  for (let seed = 1; seed <= Number(program.opts().seeds); seed++) {
    const { percent, p99Ms, note, faults } = await judge(name, seed)
    const figures = [`${percent.toFixed(1).padStart(7)} % fail`, `p99 ${p99Ms.toFixed(0)} ms`, ...(note ? [note] : [])]
    console.log([...figures, ...faults.map(fault => `FAULT: ${fault}`)].join(', '))
    if (faults.length > 0) process.exitCode = 1
  }
}
