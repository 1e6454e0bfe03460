import { InvalidArgumentError, Option, program } from 'commander'
import { COLUMNS, measure, SETTINGS } from './measure.mjs'

const LABEL_WIDTH = 34

program
  .name('node bench/size/run.mjs')
  .description('take three servers with a large state through routine operations, while two of them write')
  .addOption(new Option('--kinds <kinds...>', 'default: all; days is a year of daily maps').choices(SETTINGS.kinds))
  .addOption(new Option('--operations <operations...>', 'default: all').choices(SETTINGS.operations))
  .option('--sizes <objects...>', `default: ${SETTINGS.sizes.join(' ')}`, (text, sizes = []) => [
    ...sizes,
    whole(text, 1),
  ])
  .option(
    '--samples <n>',
    'of the memory, in a repetition of each operation; 0 skips it',
    text => whole(text, 0),
    SETTINGS.samples,
  )
  .parse()

const print = (label, cells) => console.log([label.padEnd(LABEL_WIDTH), ...cells].join(' | '))
const rounded = value => value?.toLocaleString('en-US', { maximumSignificantDigits: 3 }) ?? ''

print('', Object.values(COLUMNS))
for await (const [label, figures] of measure({ ...SETTINGS, ...program.opts() }))
  print(
    label,
    Object.entries(COLUMNS).map(([key, heading]) => rounded(figures[key]).padStart(heading.length)),
  )

function whole(text, min) {
  if (!Number.isInteger(Number(text)) || Number(text) < min)
    throw new InvalidArgumentError(`It must be a whole number of at least ${min}.`)
  return Number(text)
}
