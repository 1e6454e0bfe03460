/* What `tutti bench` and its subcommands share in reading their flags. */
import { type Command, InvalidArgumentError } from 'commander'
import { TuttiError } from 'tutti'
import { loadRelease, type Release } from '../../sim/release.js'
import { atLeast, positiveNumber, wholeNumber, zeroOrMore } from '../member-options.js'

export function within(text: string, min: number, max: number): number {
  const value = wholeNumber(text)
  if (value < min || value > max) throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`)
  return value
}

/** Largest message that a group accepts by default. */
export const SIZE_MAX = 16_777_216

export const membersOf = (text: string): number => within(text, 2, 32)

/** Parses the entries of a list, and drops repetitions. */
export function allWithin(entries: readonly string[], min: number, max: number): number[] {
  return [...new Set(entries.map(each => within(each, min, max)))]
}

export const releaseIn = (dir: string): Promise<Release> =>
  loadRelease(dir).catch((cause: Error) => {
    throw new TuttiError('ERR_TUTTI_OPTION', cause.message, { cause })
  })

/** `bench` parses its options anywhere on the line. This passes them on, and rejects those that `command` lacks. */
export function takeFlagsOfParent(command: Command): void {
  const bench = command.parent!
  for (const option of bench.options) {
    const key = option.attributeName()
    if (bench.getOptionValueSource(key) !== 'cli') continue
    if (!command.options.some(({ long }) => long === option.long))
      throw new TuttiError('ERR_TUTTI_OPTION', `${option.long} is not an option of \`tutti bench ${command.name()}\``)
    command.setOptionValueWithSource(key, bench.getOptionValue(key), 'cli')
  }
}

/** The flags of the subcommands that compare tutti with other systems. */
export interface ComparisonFlags {
  readonly bytes: number
  readonly baseline?: string
  readonly warmUp: number
  readonly seconds: number
  readonly repetitions: number
  readonly json?: boolean
}

export function addComparisonOptions(command: Command, warmUpSeconds: number): Command {
  return command
    .option('--baseline <dir>', 'also measure this older build of tutti')
    .option('--warm-up <s>', 'duration of the traffic before each measurement', zeroOrMore, warmUpSeconds)
    .option('--seconds <s>', 'duration of each measurement', positiveNumber, 5)
    .option('--repetitions <n>', 'number of runs; the result is their median', atLeast(1), 3)
    .option('--json', 'print one JSON object')
}
