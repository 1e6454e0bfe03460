// What all commands accept and refuse. The placeholder of an option tells what kind of value it has.

import { existsSync } from 'node:fs'
import type { Command, Option } from 'commander'
import { defaultLogDir, hasLogFiles } from './log-dirs.js'
import { factorOf } from './rates.js'

const MS_OF_UNIT: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  sec: 1_000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
}
const DURATION = /^(\d+(?:\.\d+)?) ?(ms|s|sec|m|min|h)$/i
const SIZE = /^(\d+(?:\.\d+)?) ?([kmg]i?)?b?$/i
const PATHS = ['dir', 'file', 'files', 'out']

/** Applies to the command and its subcommands. */
export function addArgumentRules(command: Command): Command {
  for (const option of command.options) acceptUnits(option)
  for (const each of command.commands) addArgumentRules(each)
  return command.hook('preAction', refuseMistakes)
}

const placeholderOf = ({ flags }: Option): string => /[<[](\w+)/.exec(flags)?.[1] ?? ''

/** The option's own parser gets a plain number. It also gets, and refuses, whatever has no known unit. */
function acceptUnits(option: Option): void {
  const { parseArg, flags } = option
  const placeholder = placeholderOf(option)
  if (parseArg === undefined) return
  const converting = (convert: (text: string) => string) =>
    option.argParser((text, previous) => parseArg(convert(text.trim()), previous))
  if (placeholder === 'ms') converting(text => plainDuration(text, 1))
  else if (placeholder === 's' || placeholder === 'seconds') converting(text => plainDuration(text, 1_000))
  else if (flags.includes('bytes') && placeholder !== 'rate') converting(text => text.split(',').map(plainSize).join())
}

function plainDuration(text: string, unitMs: number): string {
  const [, number, unit] = DURATION.exec(text) ?? []
  return unit === undefined ? text : `${Math.round(Number(number) * MS_OF_UNIT[unit.toLowerCase()]) / unitMs}`
}

function plainSize(text: string): string {
  const [, number = text, prefix] = SIZE.exec(text.trim()) ?? []
  return prefix === undefined ? number : `${Math.round(Number(number) * factorOf(prefix))}`
}

function refuseMistakes(command: Command): void {
  const textsIn = (value: unknown): string[] => [value].flat().filter(each => typeof each === 'string')
  const refuse = (subject: string, text: string, problem: string | undefined): void => {
    if (problem !== undefined) command.error(`error: ${subject} ${JSON.stringify(text)} ${problem}`)
  }
  const isFlag = (text: string): boolean =>
    text === '--help' || command.options.some(({ long, short }) => [long, short].includes(text.split('=')[0]))
  for (const option of command.options) {
    for (const text of textsIn(command.getOptionValue(option.attributeName()))) {
      // What follows the other flag may be a secret.
      if (isFlag(text)) command.error(`error: ${option.long} needs a value, but ${text.split('=')[0]} follows it`)
      if (PATHS.includes(placeholderOf(option))) refuse(option.long!, text, problemOfPath(text))
      if (option.long === '--name' && problemOfName(text) && !hasLog(command, text))
        refuse(option.long, text, problemOfName(text))
    }
  }
  for (const [i, argument] of command.registeredArguments.entries()) {
    for (const text of textsIn(command.processedArgs[i])) {
      if (PATHS.includes(argument.name())) refuse('the path', text, problemOfPath(text))
      if (argument.name() === 'names') refuse('the name', text, problemOfName(text))
    }
  }
}

/** A member that has run before keeps whatever name it has had. */
const hasLog = (command: Command, name: string): boolean =>
  hasLogFiles(command.getOptionValue('log') ?? defaultLogDir(name))

const problemOfName = (name: string): string | undefined =>
  /\p{Cc}/u.test(name) ? 'has a control character, perhaps from a file with Windows line ends' : undefined

const problemOfPath = (path: string): string | undefined =>
  path.startsWith('~') && !existsSync(path)
    ? 'begins with a ~ that the shell has not expanded: write the full path, or ./~ if you mean that name'
    : undefined
