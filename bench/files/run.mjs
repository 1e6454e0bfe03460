import { Argument, program } from 'commander'
import { measure, SETTINGS } from './measure.mjs'
import { PROGRAMS } from './programs.mjs'

program
  .description('send a file to several receivers on shaped links; needs root')
  .addArgument(new Argument('[programs...]', 'default: all').choices(Object.keys(PROGRAMS)))
  .option('--megabytes <n>', 'size of the file', Number, SETTINGS.megabytes)
  .option('--receivers <n>', 'number of receiving hosts', Number, SETTINGS.receivers)
  .option('--loss-percent <n>', 'random loss on the way to each host', Number, 0)
  .parse()

const names = program.args.length > 0 ? program.args : Object.keys(PROGRAMS)
for await (const [name, figures] of measure(names, { ...SETTINGS, ...program.opts() })) {
  const cells = Object.entries(figures).map(([key, value]) => `${key} ${value?.toFixed(1) ?? 'failed'}`)
  console.log(name.padEnd(8), cells.join('  '))
  if (figures.seconds === null) process.exitCode = 1
}
