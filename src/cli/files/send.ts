import { Command } from 'commander'
import { type Group, join, TuttiError, type Waiting } from 'tutti'
import { onAbort } from '../../base/async.js'
import { interruption } from '../interruption.js'
import {
  addNetworkOptions,
  type MemberFlags,
  networkOptionsOf,
  positiveNumber,
  wholeNumber,
} from '../member-options.js'
import { bytesPerSecond } from '../rates.js'
import { Checksums } from './checksums.js'
import { DiskWatchdog } from './disk-watchdog.js'
import { FileSender } from './file-sender.js'
import { TransferProgress } from './progress.js'
import { isSender, SENDER, TIMEOUT_SECONDS } from './roles.js'
import { sourcesOf } from './source-files.js'

interface SendFlags extends MemberFlags {
  readonly receivers: number
  readonly timeout: number
}

export function sendCommand(): Command {
  const timeout = 'give up on a receiver that is out of reach, or on a disk that hangs, for this time'
  const command = new Command('send')
    .description('send files to all members that run `tutti receive`')
    .argument('<group>', 'name of the group')
    .argument('<files...>', 'files to send, one after the other')
    .option('--receivers <n>', 'wait for this many receivers, and fail if fewer get a file', wholeNumber, 1)
    .option('--timeout <seconds>', timeout, positiveNumber, TIMEOUT_SECONDS)
    .option('--name <name>', "this member's name (default: host name and a random number)")
    .option('--bytes-per-second-max <rate>', 'maximum rate, such as 5MB or 40Mbit (default: no cap)', bytesPerSecond)
    .addHelpText(
      'after',
      `
Example:
  tutti send images image.iso --receivers 5

A transfer pauses while a member stalls, for up to the --failure-timeout-ms of
\`tutti receive\`. A receiver that returns later, or starts late, gets the files
that it has missed.

Exit codes: 0 every receiver has every file, 1 one does not, 2 wrong usage.`,
    )
  return addNetworkOptions(command).action(runSend)
}

async function runSend(name: string, paths: string[], flags: SendFlags): Promise<void> {
  if (flags.receivers < 1) throw new TuttiError('ERR_TUTTI_OPTION', '--receivers must be at least 1')
  const sources = await sourcesOf(paths)
  const progress = new TransferProgress()
  const interrupted = interruption()
  /** Aborts at an interruption, and when the command is over. */
  const stop = new AbortController()
  const { signal } = stop
  onAbort(interrupted, () => stop.abort(interrupted.reason))
  const disk = new DiskWatchdog()
  const checksums = new Checksums(sources, disk, progress, signal)
  let group: Group | undefined
  try {
    group = await joinAsSender(name, flags, progress, signal)
    await awaitReceivers(group, flags.receivers, progress, signal)
    const limits = { receiversMin: flags.receivers, timeoutMs: 1_000 * flags.timeout }
    await new FileSender(group, { sources, checksums, disk, progress, signal, ...limits }).run()
  } catch (error) {
    throw interrupted.reason ?? error
  } finally {
    stop.abort()
    await group?.leave().catch(({ message }) => progress.notice(message))
    disk.noticeIfHung(line => progress.notice(line))
  }
}

async function joinAsSender(
  name: string,
  flags: SendFlags,
  progress: TransferProgress,
  signal: AbortSignal,
): Promise<Group> {
  const group = await join(name, {
    ...networkOptionsOf(flags),
    name: flags.name,
    bytesPerSecondMax: flags.bytesPerSecondMax,
    meta: SENDER,
    // Without a vote, this process cannot cost the receivers their quorum, however it ends.
    voter: false,
    receive: false,
    signal,
    waiting: waiting => progress.notice(`waiting: ${remedyOf(waiting, name, flags)}`),
  })
  return group.on('view', () => {}).on('error', ({ message }) => progress.notice(message))
}

function awaitReceivers(group: Group, wanted: number, progress: TransferProgress, signal: AbortSignal): Promise<void> {
  let shown: number | undefined
  return new Promise((resolve, reject) => {
    const look = (): void => {
      const { length } = group.view.members.filter(member => !isSender(member))
      if (length >= wanted) {
        group.off('view', look)
        resolve()
      } else if (length !== shown) progress.notice(`waiting: ${length} of ${wanted} receivers are there`)
      shown = length
    }
    group.on('view', look)
    group.once('left', () => reject(new TuttiError('ERR_TUTTI_LEFT', 'this member has left before it sent a file')))
    signal.addEventListener('abort', () => reject(signal.reason))
    look()
  })
}

/** Replaces those of the group's remedies that are meant for programmers. */
function remedyOf({ reason, members, remedy }: Waiting, group: string, { peers }: SendFlags): string {
  const names = members.join(', ')
  if (reason === 'no-quorum' || reason === 'unanswered')
    return `no answer from ${names}: check the process and the network there`
  if (reason === 'window') return `${names} cannot store the file at the moment: check the process and the disk there`
  // With `peers`, it lists the hosts that were tried.
  if (reason !== 'search' || peers !== undefined) return remedy
  return `no receiver has answered: run \`tutti receive ${group} DIR\`, or check the network with \`tutti probe\``
}
