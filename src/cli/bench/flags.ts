/* What `tutti bench` and its subcommands share in reading their flags. */
import { type Command, InvalidArgumentError } from 'commander'
import { TuttiError } from 'tutti'
import { loadRelease, type Release } from 'tutti/sim'
import { atLeast, positiveNumber, wholeNumber } from '../member-options.js'

export function within(text: string, min: number, max: number): number {
  const value = wholeNumber(text)
  if (value < min || value > max) throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`)
  return value
}

/** Parses a comma-separated list, and drops repetitions. */
export function listWithin(text: string, min: number, max: number): number[] {
  return [...new Set(text.split(',').map(each => within(each.trim(), min, max)))]
}

export const releaseIn = (dir: string): Promise<Release> =>
  loadRelease(dir).catch((cause: Error) => {
    throw new TuttiError('ERR_TUTTI_OPTION', cause.message, { cause })
  })

/** Rejects the options of `bench`. It accepts them anywhere on the line, but they would have no effect here. */
export function refuseFlagsOfParent(command: Command): void {
  const bench = command.parent!
  for (const option of bench.options) {
    const isShared = command.options.some(({ long }) => long === option.long)
    if (!isShared && bench.getOptionValueSource(option.attributeName()) === 'cli')
      throw new TuttiError('ERR_TUTTI_OPTION', `${option.long} is not an option of \`tutti bench ${command.name()}\``)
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
    .option('--warm-up <s>', 'duration of the traffic before each measurement', positiveNumber, warmUpSeconds)
    .option('--seconds <s>', 'duration of each measurement', positiveNumber, 5)
    .option('--repetitions <n>', 'number of runs; the result is their median', atLeast(1), 3)
    .option('--json', 'print one JSON object')
}
