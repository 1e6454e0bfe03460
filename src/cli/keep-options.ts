import type { Command } from 'commander'
import { type LogOptions, TuttiError } from 'tutti'
import { wholeOrInfinite } from './member-options.js'

/** The command-line options for the history that a log keeps. */
export type KeepFlags = Pick<LogOptions, 'keepMs' | 'keepBytes'>

export const addKeepOptions = (command: Command): Command =>
  command
    .option('--keep-ms <ms>', 'how long the log keeps messages for `tutti sub --from` (default: 24h)', wholeOrInfinite)
    .option(
      '--keep-bytes <bytes>',
      'size limit of those messages (default: 1GiB, at most a quarter of the volume)',
      wholeOrInfinite,
    )

/** @throws TuttiError if there is no log to which they could apply */
export function keepOptionsOf({ keepMs, keepBytes, log }: KeepFlags & { readonly log?: string }): KeepFlags {
  if (log === undefined && (keepMs ?? keepBytes) !== undefined)
    throw new TuttiError('ERR_TUTTI_OPTION', `${keepMs === undefined ? '--keep-bytes' : '--keep-ms'} needs --log`)
  return { keepMs, keepBytes }
}
