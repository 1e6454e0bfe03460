import { Command, Option } from 'commander'
import { type Group, TuttiError } from 'tutti'
import { type BackupSummary, type ByzantineBackupOptions, backupLog } from 'tutti/log'
import { onAbort } from '../base/async.js'
import { writeBackupFile } from '../node/files/backup-files.js'
import { thousands, wrapped } from './columns.js'
import { exitOnInterruption, interruption } from './interruption.js'
import { readPublicKeys } from './key-files.js'
import { addNetworkOptions, type NetworkFlags, positiveNumber, wholeNumber } from './member-options.js'
import { BYZANTINE_REMEDY, backupSources } from './operator/backup-sources.js'
import { visit, withOperator } from './operator/open.js'
import { print, printable } from './terminal.js'

interface BackupFlags extends NetworkFlags {
  readonly log?: string
  readonly from?: string
  readonly history: boolean
  readonly members?: string
  readonly checkpointBytes?: number
  readonly messageBytesMax?: number
  readonly timeout: number
  readonly json?: boolean
}

const USAGE = 'pass GROUP and FILE for a running group, or --log DIR and FILE for a stopped member'

export function backupCommand(): Command {
  const command = new Command('backup')
    .description("copy a running group that keeps logs, or a stopped member's log, to a file")
    .usage('[options] <group> <file>\n       tutti backup --log <dir> <file>')
    .argument('[group]', 'name of the running group')
    .argument('[file]', 'the new file')
    .option('--log <dir>', 'copy the log of a stopped member instead')
    .addOption(new Option('--from <member>', 'the member that sends its log (default: the best one)').conflicts('log'))
    .addOption(new Option('--no-history', 'leave out the old messages that only consumers need').conflicts('members'))
    .option('--members <dir>', 'Byzantine mode: a directory with NAME.pub for each member')
    .option('--checkpoint-bytes <n>', 'with --members: the value that the group uses (default: 32 MiB)', wholeNumber)
    .option('--message-bytes-max <bytes>', 'with --members: the value that the group uses', wholeNumber)
    .option('--timeout <seconds>', 'try another member after this time without progress', positiveNumber, 30)
    .option('--json', 'print one JSON object')
    .addHelpText(
      'after',
      `
The backup of a running group has every write that was committed before the
command began, and the history of old messages. The command joins the group
while it runs, without a vote.

Examples:
  tutti backup orders orders.backup
  tutti backup --log ./orders-a orders.backup
  tutti backup --log ./ledger-a ledger.backup --members keys`,
    )
  return addNetworkOptions(command).action(
    async (first: string | undefined, second: string | undefined, flags: BackupFlags) => {
      const { log, json } = flags
      const file = log === undefined ? second : first
      if (file === undefined || (log !== undefined && second !== undefined))
        throw new TuttiError('ERR_TUTTI_OPTION', USAGE)
      const byzantine = byzantineOf(flags)
      const summary =
        log === undefined
          ? await backupGroup(first!, file, flags)
          : await exitOnInterruption(backupLog(log, file, byzantine ?? { history: flags.history }))
      const text = `Saved ${summary.group} up to message ${thousands(summary.index)} in ${file}.${historyText(summary)}`
      print(json ? [JSON.stringify(summary)] : [...wrapped(printable(text)), ...caveatOf(summary)])
    },
  )
}

function byzantineOf({
  log,
  members,
  checkpointBytes,
  messageBytesMax,
}: BackupFlags): ByzantineBackupOptions | undefined {
  if ((members ?? checkpointBytes ?? messageBytesMax) === undefined) return undefined
  if (log === undefined || members === undefined) throw new TuttiError('ERR_TUTTI_OPTION', BYZANTINE_REMEDY)
  return { members: readPublicKeys('--members', members), checkpointBytes, messageBytesMax }
}

/** The sentence about the messages that a consumer can read after a restore. */
export function historyText({ firstIndex, index }: BackupSummary): string {
  if (firstIndex === undefined) return ''
  if (firstIndex > index) return ' It has no history.'
  return ` Its history has the messages ${thousands(firstIndex)} to ${thousands(index)}.`
}

function caveatOf({ unprovenCheckpoint }: BackupSummary): string[] {
  if (unprovenCheckpoint === undefined) return []
  const text =
    "The log has no signatures for the state in its checkpoint. Store this digest separately from the file. If you trust this member's disk, restore with:"
  return [...wrapped(text), `--trust-checkpoint ${unprovenCheckpoint}`]
}

async function backupGroup(name: string, file: string, flags: BackupFlags): Promise<BackupSummary> {
  const sources = await withOperator(name, flags, operator => backupSources(operator, flags.from))
  // Leave gracefully on a signal, so that the group need not wait for its failure timeout.
  const interrupted = interruption()
  const timeoutMs = Math.min(flags.timeout * 1_000, 2 ** 31 - 1)
  const late = (step: string): string => `the backup made no progress for ${flags.timeout} s, because ${step}`
  const stop = new AbortController()
  const abort = (problem: string): void =>
    stop.abort(new TuttiError('ERR_TUTTI_ABORTED', `${problem}. It wrote no file`))
  const blameSignal = (error: unknown): never => {
    throw stop.signal.reason ?? error
  }
  onAbort(interrupted, () => abort('the backup was interrupted'))
  const joinTimer = setTimeout(() => abort(late(`the command could not join ${name}`)), timeoutMs)
  const group = await visit(name, flags, stop.signal)
    .catch(blameSignal)
    .finally(() => clearTimeout(joinTimer))
  // The backup is valid even if leaving fails.
  const leave = () => group.leave().catch(() => {})
  onAbort(stop.signal, leave)
  async function* bytesFrom(source: string): AsyncGenerator<Uint8Array> {
    const silence = new TuttiError('ERR_TUTTI_ABORTED', late(`${source} sent nothing`))
    yield* withoutStall(group.internals.backupFrom(source, flags.history), timeoutMs, silence)
    await leave()
  }
  return saveFromAny(group, sources, source => writeBackupFile(file, bytesFrom(source)))
    .catch(blameSignal)
    .finally(leave)
}

/** Throws `error` if the next chunk takes longer than `timeoutMs`. */
async function* withoutStall<T>(chunks: AsyncIterable<T>, timeoutMs: number, error: Error): AsyncGenerator<T> {
  const iterator = chunks[Symbol.asyncIterator]()
  for (;;) {
    const next = Promise.withResolvers<IteratorResult<T>>()
    const timer = setTimeout(next.reject, timeoutMs, error)
    iterator.next().then(next.resolve, next.reject)
    const { done, value } = await next.promise.finally(() => clearTimeout(timer))
    if (done) return
    yield value
  }
}

/** Saves a backup from the first source that succeeds. */
async function saveFromAny(
  group: Group,
  [source, ...others]: readonly string[],
  save: (source: string) => Promise<BackupSummary>,
): Promise<BackupSummary> {
  const { signal } = group
  try {
    return await save(source)
  } catch (error) {
    const isOfSource = ['ERR_TUTTI_STATE', 'ERR_TUTTI_ABORTED'].includes((error as TuttiError).code)
    if (others.length === 0 || signal.aborted || !isOfSource) throw error
    process.stderr.write(`tutti: ${printable(`${(error as Error).message}; trying ${others[0]}`)}\n`)
    return saveFromAny(group, others, save)
  }
}
