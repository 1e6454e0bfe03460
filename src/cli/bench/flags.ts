/* What `tutti bench` and its subcommands share in reading their flags. */
import { type Command, InvalidArgumentError } from 'commander'
import { TuttiError } from 'tutti'
import { loadRelease, type Release } from 'tutti/sim'
import { wholeNumber } from '../member-options.js'

export function within(text: string, min: number, max: number): number {
  const value = wholeNumber(text)
  if (value < min || value > max) throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`)
  return value
}

/** Parses a comma-separated list, and drops repetitions. */
export function listWithin(text: string, min: number, max: number): number[] {
  return [...new Set(text.split(',').map(each => within(each.trim(), min, max)))]
}

export function atLeastOne(text: string): number {
  const count = wholeNumber(text)
  if (count < 1) throw new InvalidArgumentError('It must be at least 1.')
  return count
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
