import { hostname } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { Command, InvalidArgumentError, Option } from 'commander'
import pino from 'pino'
import { type JoinOptions, type LogOptions, type Order, TuttiError } from 'tutti'
import { asListed } from '../../runtime/server-list.js'
import { type ClientFlags, clientOption, joinOptionsWithClient } from '../client-option.js'
import { wrapped } from '../columns.js'
import { FAILED, report } from '../exit.js'
import { parseJson } from '../json.js'
import { addKeepOptions, type KeepFlags, keepOptionsOf } from '../keep-options.js'
import {
  addMemberOptions,
  faultsOption,
  partitionOption,
  partitionOptionsOf,
  wholeNumber,
  wholeOrInfinite,
} from '../member-options.js'
import { onOutputError } from '../output.js'
import { OPS } from './command-fields.js'
import { EventOutput } from './event-output.js'
import { EXTENSIONS } from './extensions.js'
import { PipeMember } from './member.js'
import { PipeState } from './state.js'

interface PipeFlags extends ClientFlags, KeepFlags {
  readonly receive: boolean
  readonly meta?: object
  readonly order?: Order
  readonly expect?: number
  readonly partition?: 'majority' | 'continue'
  readonly faults?: string
  readonly seed?: number
  readonly stay?: boolean
  readonly log?: string
  readonly sync?: string
  readonly logTimeoutMs?: number
  readonly state?: boolean
  readonly key?: string
}

/** How long the process waits for a reader that reads nothing, after this member has left. */
const READ_MS_MAX = 4_500

export function pipeCommand(): Command {
  const command = new Command('pipe')
    .description('act as a member for another program, with commands and events as JSON lines')
    .argument('<group>', 'name of the group')
    .addHelpText(
      'after',
      `
Examples:
  echo '{"op":"send","data":"hello","id":"1"}' | tutti pipe orders --name alice
  tutti pipe orders --client --map orders --peers 10.0.0.1,10.0.0.2,10.0.0.3 \\
    --secret-file secret

${wrapped(`Commands: ${[...OPS].join(', ')}.`).join('\n')}
The member also leaves at the end of its standard input, unless --stay is given.
docs/reference/pipe.md describes every field.`,
    )
  addMemberOptions(command)
    .addOption(clientOption().conflicts(['log', 'key']))
    .addOption(
      new Option('--no-receive', 'discard messages to the group, so that they never wait for the program').conflicts(
        'state',
      ),
    )
    .option('--meta <json>', 'metadata that all members see in their views, such as {"port":3000}', json)
    .option(
      '--order <order>',
      'order of messages: fifo, causal or total (default: total if a member has a state, else fifo)',
    )
    .option('--expect <n>', 'delay the first view until the group has n members', wholeNumber)
    .addOption(partitionOption('majority'))
    .option('--log <dir>', 'keep all messages in this directory, and read them after a restart')
    .option('--sync <when>', 'with --log: always, interval (the default) or never')
    .option(
      '--log-timeout-ms <ms>',
      'with --log: how long the disk may hang or be full, or Infinity (default: 5000)',
      wholeOrInfinite,
    )
  addKeepOptions(command)
    .option('--state', 'the program has a state, which joiners receive: events snapshot and restore')
    .option('--stay', 'stay in the group after the end of standard input')
    .addOption(faultsOption())
    .option('--seed <n>', 'seed from which the faults are drawn', wholeNumber)
  for (const extension of EXTENSIONS) extension.addOptions?.(command)
  return command.action(runPipe)
}

async function runPipe(group: string, flags: PipeFlags): Promise<never> {
  // `EventOutput` watches for these errors.
  onOutputError(() => {})
  const output = new EventOutput(process.stdout)
  const member = new PipeMember(output, flags)
  try {
    const options = pipeOptionsOf(flags)
    // The members of a Byzantine group take their checkpoints together, so the command `checkpoint` does not apply.
    const isManual = options.byzantine === undefined
    const hasLog = asListed(options, options.name ?? hostname()).log !== undefined
    const state = flags.state || (hasLog && isManual) ? new PipeState(output, isManual) : undefined
    await member.run(group, options, state, flags.stay ?? false)
    output.event('left')
    // Exit explicitly, because a write to a pipe that nobody reads never ends, and a late signal would kill the
    // process.
    const failure = (await unread(output)) ?? member.unfinished
    if (failure !== undefined) report(failure)
    process.exit(failure === undefined ? 0 : FAILED)
  } catch (error) {
    await member.fail(error)
    // Exit explicitly, because the failure may keep a socket or a pipe open forever.
    process.exit(report(output.error === null ? error : unwritten(output.error)))
  }
}

/** Waits until the last events are written. A reader that has closed the output does not want them. */
async function unread(output: EventOutput): Promise<TuttiError | undefined> {
  const message = 'this member has left, but its last events were not read from standard output'
  if (!(await output.flushed(READ_MS_MAX))) return new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', message)
  return output.error === null || output.error.code === 'EPIPE' ? undefined : unwritten(output.error)
}

/** `join` checks the value. */
function json(text: string): unknown {
  let meta: unknown
  try {
    meta = JSON.parse(text)
  } catch {
    throw new InvalidArgumentError('It must be a JSON object, such as {"port":3000}.')
  }
  // Members exchange their metadata as JSON, and each of them reads it with `JSON.parse`.
  if (!isDeepStrictEqual(meta, parseJson(text)))
    throw new InvalidArgumentError('It has an integer beyond 2^53, which would be rounded: write that as a string.')
  return meta
}

function unwritten(error: NodeJS.ErrnoException): TuttiError {
  const reason = error.code === 'EPIPE' ? 'its reader has closed it' : error.message
  return new TuttiError('ERR_TUTTI_LEFT', `this member stops, because it cannot write to standard output: ${reason}`)
}

function pipeOptionsOf(flags: PipeFlags): JoinOptions {
  const { receive, meta, order, expect, partition, faults, seed, log: dir, sync, logTimeoutMs: timeoutMs } = flags
  if (sync !== undefined && dir === undefined) throw new TuttiError('ERR_TUTTI_OPTION', '--sync needs --log')
  if (timeoutMs !== undefined && dir === undefined)
    throw new TuttiError('ERR_TUTTI_OPTION', '--log-timeout-ms needs --log')
  if (!receive && dir !== undefined && flags.key === undefined)
    throw new TuttiError('ERR_TUTTI_OPTION', '--no-receive cannot be used with --log, which keeps every message')
  const keep = keepOptionsOf(flags)
  // `join` checks the values.
  const log = dir === undefined ? undefined : ({ dir, sync, timeoutMs, ...keep } as LogOptions)
  const logger = pino({ level: 'warn' }, pino.destination({ fd: 2, sync: true }))
  const options = {
    ...joinOptionsWithClient(flags),
    receive,
    meta,
    order,
    expect,
    ...partitionOptionsOf(partition, 'majority'),
    faults,
    seed,
    log,
    logger,
  }
  return Object.assign(options, ...EXTENSIONS.map(extension => extension.joinOptions?.(flags)))
}
