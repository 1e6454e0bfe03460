import { Command } from 'commander'
import {
  inspectLog,
  type LogSummary,
  type Reformed,
  readRemoved,
  reformLog,
  type Salvaged,
  salvageLog,
  setLogAside,
  type ViewSummary,
} from 'tutti/log'
import { columns } from '../base/columns.js'
import { sizeText } from '../base/prose.js'
import { shortened, thousands, wrapped } from './columns.js'
import { FAILED } from './exit.js'
import { exitOnInterruption } from './interruption.js'
import { addExclusiveOptions } from './member-options.js'
import { writeLine } from './output.js'
import { removalLines, removedLine } from './removed-lines.js'
import { print, printable, styler } from './terminal.js'

interface LogFlags {
  readonly verify?: boolean
  readonly removed?: boolean
  readonly salvage?: string
  readonly adopt?: boolean
  readonly reform?: boolean
  readonly json?: boolean
}

const NAME_CHARS_MAX = 30

export function logCommand(): Command {
  const command = new Command('log')
    .description("inspect or verify a member's message log, or repair a group that cannot continue")
    .argument('<dir>', 'the directory of the log')
  return addExclusiveOptions(command, {
    '--verify': 'only check every block and checkpoint',
    '--salvage <out>': 'copy everything that is readable to a new directory',
    '--adopt': 'move the log aside, so that the member takes over the history of another group',
    '--reform': 'let the member re-form the group from this log, without the other members',
    '--removed': 'print the messages that the member has removed, because the group lacked them',
  })
    .option('--json', 'print one JSON object; with --removed, one for each message')
    .addHelpText(
      'after',
      `
Only --adopt and --reform change DIR, and only while no member uses the log.

Examples:
  tutti log ./orders-a                            format, views and messages
  tutti log ./orders-a --salvage ./orders-saved   save a damaged log
  tutti log ./orders-a --reform                   continue without a lost quorum

Exit codes: 0 the log is intact or was saved, 1 it is damaged, 2 wrong usage.`,
    )
    .action(async (dir: string, flags: LogFlags) => {
      if (flags.salvage !== undefined) {
        const salvaged = await exitOnInterruption(salvageLog(dir, flags.salvage))
        print(flags.json ? [JSON.stringify(salvaged)] : wrapped(salvageText(salvaged, flags.salvage)))
        return
      }
      if (flags.adopt) {
        const aside = await setLogAside(dir)
        print([flags.json ? JSON.stringify({ aside }) : `Moved the log to ${aside}.`])
        return
      }
      if (flags.reform) {
        const reformed = await reformLog(dir)
        print(flags.json ? [JSON.stringify(reformed)] : wrapped(reformText(reformed)))
        return
      }
      if (flags.removed) return printRemoved(dir, flags.json === true)
      const summary = await inspectLog(dir)
      const verdict = verdictOf(summary, dir)
      if (flags.json) print([JSON.stringify({ intact: verdict === undefined, ...summary })])
      else print([...(flags.verify ? [] : listing(summary, dir)), ...wrapped(verdict ?? 'The log is intact.')])
      if (verdict !== undefined) process.exitCode = FAILED
    })
}

/** The notes go to stderr, so that each line of stdout is a message. */
async function printRemoved(dir: string, isJson: boolean): Promise<void> {
  const { removals } = await inspectLog(dir)
  const notes = removals.flatMap(removal => removalLines(removal, dir))
  print(removals.length > 0 ? notes : ['The log has no removed messages.'], process.stderr)
  for await (const message of readRemoved(dir)) {
    const line = removedLine(message, isJson)
    if (line !== undefined) await writeLine(line)
  }
}

/**
 * Describes the damage, or returns undefined if the log is intact. A torn tail is normal: the member removes it when it
 * next starts.
 */
function verdictOf({ fault, gap, checkpoints, isSalvaged, isByzantine }: LogSummary, dir: string): string | undefined {
  const remedy = (option: string) =>
    isByzantine
      ? 'Start the member as it is: it heals once a quorum of the others runs. Otherwise restore a backup at all members.'
      : `If another member has a whole log, start this one with an empty directory. Otherwise run \`tutti log ${dir} ${option}\`.`
  if (fault?.isTorn === false) return `${fault.file} is damaged at offset ${fault.offset}. ${remedy('--salvage OUT')}`
  const damaged = checkpoints.find(({ isIntact }) => !isIntact)
  if (damaged !== undefined) return `The checkpoint up to record ${damaged.upTo} is damaged. ${remedy('--salvage OUT')}`
  if (gap !== undefined)
    return `The messages ${gap.join(' to ')} are lost: a checkpoint or a segment is missing or outdated. ${remedy('--salvage OUT')}`
  return isSalvaged ? `The log was salvaged, and may lack messages. ${remedy('--reform')}` : undefined
}

function listing(
  { group, format, last, index, segments, checkpoints, kept, views, fault, records, removals }: LogSummary,
  dir: string,
): string[] {
  const style = styler(process.stdout)
  const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0)
  const lines = [
    style('bold', printable(group ?? 'unknown group')),
    `records ${segments[0]?.first ?? 0} to ${last} in ${counted(segments.length, 'file')}, ${sizeText(bytes)}`,
    ...checkpoints.map(checkpointText),
    ...(kept ? [`older messages in kept/: ${counted(kept.files, 'file')}, ${sizeText(kept.bytes)}`] : []),
    records.byzantine
      ? 'the messages of a Byzantine group are not listed'
      : `index of the last message: ${thousands(index)}`,
    `format of the log: ${format ?? 'unknown'}`,
  ]
  if (fault?.isTorn) lines.push(`${fault.bytes} bytes at the end are incomplete, and the next start removes them`)
  for (const view of views) lines.push('', ...viewText(view))
  for (const removal of removals) lines.push('', ...removalLines(removal, dir))
  return [...lines, '']
}

function checkpointText({ index, upTo, bytes }: LogSummary['checkpoints'][number]): string {
  const position = index === undefined ? `record ${upTo}` : `message ${thousands(index)}`
  return `checkpoint up to ${position}, ${sizeText(bytes)}`
}

function viewText({ record, lineage, id, senders }: ViewSummary): string[] {
  const title = record === undefined ? 'before the first view in the log' : `view ${id} of lineage ${lineage}`
  const rows = senders.map(({ name, messages, bytes }) => [
    `  ${shortened(printable(name), NAME_CHARS_MAX)}`,
    thousands(messages),
    sizeText(bytes),
  ])
  return columns([[title, 'messages', 'size'], ...rows])
}

function salvageText({ saved, lost, checkpoints }: Salvaged, out: string): string {
  const gaps = lost === 0 ? '' : `, without ${counted(lost, 'lost record')}`
  const next = `If no member has a whole log, \`tutti log ${out} --reform\` re-forms the group from this one.`
  return `Saved ${counted(saved, 'record')} and ${counted(checkpoints.length, 'checkpoint')} in ${out}${gaps}. ${next}`
}

function reformText({ group, name, index, without, isSalvaged }: Reformed): string {
  const others =
    without.length === 0
      ? ''
      : ` Start it before ${without.map(printable).join(', ')}: they then take over its history${isSalvaged ? ', if their directories are empty' : ''}.`
  return `The next start of ${printable(name)} re-forms the group ${printable(group)}, with the messages up to index ${thousands(index)}.${others}`
}

const counted = (count: number, noun: string): string => `${thousands(count)} ${noun}${count === 1 ? '' : 's'}`
