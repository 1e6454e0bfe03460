// Prints one round of the section `stall`: node bench/stall/run.mjs [ephemerals] [watchers] [retained]
import { Argument, program } from 'commander'
import { loadsOf, measure, SIZES } from './measure.mjs'

const loads = loadsOf(SIZES)
const { args } = program
  .addArgument(new Argument('[loads...]', 'default: all').choices(loads.map(({ load }) => load)))
  .parse()

for await (const rows of measure(loads.filter(({ load }) => args.length === 0 || args.includes(load)))) {
  console.table(Object.fromEntries(rows))
  break
}
