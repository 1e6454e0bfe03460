import { Command } from 'commander'
import { type JoinOptions, join, TuttiError } from 'tutti'
import { type ClientFlags, clientOption, joinOptionsWithClient } from '../client-option.js'
import { FAILED } from '../exit.js'
import { interruption } from '../interruption.js'
import {
  addMemberOptions,
  partitionOption,
  partitionOptionsOf,
  positiveNumber,
  wholeNumber,
} from '../member-options.js'
import { DiskWatchdog } from './disk-watchdog.js'
import { FileCount } from './file-count.js'
import { type Ending, FileReceiver } from './file-receiver.js'
import { FileStore } from './file-store.js'
import { TransferProgress } from './progress.js'
import { RECEIVER, TIMEOUT_SECONDS } from './roles.js'

interface ReceiveFlags extends ClientFlags {
  readonly overwrite?: boolean
  readonly count?: number
  readonly timeout: number
  readonly failureTimeoutMs: number
  readonly partition?: 'majority' | 'continue'
}

/** An exclusion costs a whole file, while a dead host costs this time only once. */
const FAILURE_TIMEOUT_MS = 10_000

export function receiveCommand(): Command {
  const stall = "longest stall of a member that a transfer waits for; the first receiver's value applies to the group"
  const timeout = 'with --count: give up on an interrupted file if its sender is away for this time'
  const command = new Command('receive')
    .description('store the files that members send with `tutti send`')
    .argument('<group>', 'name of the group')
    .argument('<dir>', 'directory for the files; it is created if necessary')
    .option('--overwrite', 'replace files of the same name')
    .option('--count <n>', 'exit after this many files (default: run until Ctrl-C or SIGTERM)', wholeNumber)
    .option('--timeout <seconds>', timeout, positiveNumber, TIMEOUT_SECONDS)
    .option('--failure-timeout-ms <ms>', stall, wholeNumber, FAILURE_TIMEOUT_MS)
    .addOption(partitionOption('continue'))
    .addHelpText(
      'after',
      `
Example:
  tutti receive images ./incoming

Without a secret, only processes of this host can send files. With --no-secret,
anybody on the network can.`,
    )
  return addMemberOptions(command).addOption(clientOption()).action(runReceive)
}

async function runReceive(name: string, dir: string, flags: ReceiveFlags, command: Command): Promise<void> {
  const { overwrite = false } = flags
  if (flags.count === 0) throw new TuttiError('ERR_TUTTI_OPTION', '--count must be at least 1')
  const count = flags.count === undefined ? undefined : new FileCount(flags.count)
  const disk = new DiskWatchdog()
  const store = await FileStore.open(dir, overwrite, disk)
  const progress = new TransferProgress()
  const interrupted = interruption()
  const receiving = { store, progress, count, timeoutMs: 1_000 * flags.timeout, incarnations: [] }
  // A client would warn that the default has no effect.
  const statesTimeout = !flags.client || command.getOptionValueSource('failureTimeoutMs') !== 'default'
  const options: JoinOptions = {
    ...joinOptionsWithClient(flags),
    ...partitionOptionsOf(flags.partition, 'continue'),
    failureTimeoutMs: statesTimeout ? flags.failureTimeoutMs : undefined,
    meta: RECEIVER,
    receive: false,
    signal: interrupted,
    waiting: ({ remedy }) => progress.notice(`waiting: ${remedy}`),
  }
  let ending: Ending
  do {
    const group = await join(name, options).catch(error => (interrupted.aborted ? undefined : Promise.reject(error)))
    if (group === undefined) break
    // Senders know a receiver by its name.
    options.name = group.self.name
    progress.notice(`${group.self.name} waits for files in the group ${name}`)
    ending = await new FileReceiver(group, receiving).run(interrupted)
    // The member has already reported why.
    if (ending === 'failed') process.exitCode = FAILED
  } while (ending === 'stranded')
  disk.noticeIfHung(line => progress.notice(line))
  if (count !== undefined && count.stored < flags.count!)
    throw new TuttiError('ERR_TUTTI_STREAM', `${count.stored} of ${flags.count} files have arrived`)
}
