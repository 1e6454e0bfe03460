// What all commands accept and refuse. The placeholder of an option tells what kind of value it has.

import { type Command, InvalidArgumentError, type Option } from 'commander'
import { readAddress } from '../base/input/addresses.js'
import { readPath } from '../base/input/paths.js'
import { asBytes, asMs, asNumber, withSizeAdvice, withTimeAdvice } from '../base/input/quantities.js'
import { defaultLogDir, hasLogFiles } from './log-dirs.js'

const PATHS = ['dir', 'file', 'files', 'out']

/** Applies to the command and its subcommands. */
export function addArgumentRules(command: Command): Command {
  for (const option of command.options) acceptUnits(option)
  for (const each of command.commands) addArgumentRules(each)
  return command.hook('preAction', readValues)
}

const placeholderOf = ({ flags }: Option): string => /[<[](\w+)/.exec(flags)?.[1] ?? ''

/** The option's own parser gets a plain number. It also gets, and refuses, whatever has no known unit. */
function acceptUnits(option: Option): void {
  const { parseArg, flags } = option
  const placeholder = placeholderOf(option)
  if (parseArg === undefined) return
  const converting = (convert: (text: string) => string, withAdvice: (problem: string, text: string) => string) =>
    option.argParser((text, previous) => {
      try {
        return parseArg(convert(text.trim()), previous)
      } catch (error) {
        throw error instanceof InvalidArgumentError ? new InvalidArgumentError(withAdvice(error.message, text)) : error
      }
    })
  if (placeholder === 'ms') converting(text => plainDuration(text, 1), withTimeAdvice)
  else if (placeholder === 's' || placeholder === 'seconds')
    converting(text => plainDuration(text, 1_000), withTimeAdvice)
  else if (flags.includes('bytes') && placeholder !== 'rate')
    converting(text => text.split(',').map(asBytes).join(), withSizeAdvice)
}

function plainDuration(text: string, unitMs: number): string {
  const ms = asMs(text)
  const hasUnit = typeof ms === 'number' && ms !== asNumber(text)
  return hasUnit ? `${Math.round(ms) / unitMs}` : text
}

/** Replaces the text values of a command with what they stand for, and refuses those that are mistakes. */
function readValues(command: Command): void {
  for (const option of command.options) {
    const key = option.attributeName()
    const value = command.getOptionValue(key)
    if (value === undefined) continue
    const read = mapTexts(value, text => readOption(command, option, text))
    command.setOptionValueWithSource(key, read, command.getOptionValueSource(key)!)
  }
  command.processedArgs = command.registeredArguments.map((argument, i) =>
    mapTexts(command.processedArgs[i], text => readArgument(command, argument.name(), text)),
  )
  // This needs the final value of --log.
  const name = command.getOptionValue('name')
  if (name !== undefined && problemOfName(name) && !hasLog(command, name))
    refuse(command, '--name', name, problemOfName(name))
}

function mapTexts(value: unknown, read: (text: string) => string): unknown {
  if (Array.isArray(value)) return value.map(each => mapTexts(each, read))
  return typeof value === 'string' ? read(value) : value
}

function readOption(command: Command, option: Option, text: string): string {
  const flag = option.long!
  // What follows the other flag may be a secret.
  const [next] = text.split('=')
  if (text === '--help' || command.options.some(({ long, short }) => [long, short].includes(next)))
    command.error(`error: ${flag} needs a value, but ${next} follows it`)
  const placeholder = placeholderOf(option)
  if (PATHS.includes(placeholder)) return readPath(flag, text)
  return placeholder === 'address' ? readAddress(flag, text) : text
}

function readArgument(command: Command, name: string, text: string): string {
  if (name === 'names') refuse(command, 'the name', text, problemOfName(text))
  return PATHS.includes(name) ? readPath('the path', text) : text
}

function refuse(command: Command, subject: string, text: string, problem: string | undefined): void {
  if (problem !== undefined) command.error(`error: ${subject} ${JSON.stringify(text)} ${problem}`)
}

/** A member that has run before keeps whatever name it has had. */
const hasLog = (command: Command, name: string): boolean =>
  hasLogFiles(command.getOptionValue('log') ?? defaultLogDir(name))

const problemOfName = (name: string): string | undefined =>
  /\p{Cc}/u.test(name) ? 'has a control character, perhaps from a file with Windows line ends' : undefined
