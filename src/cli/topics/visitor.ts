import type { Command } from 'commander'
import { type Group, TuttiError } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { onAbort } from '../../base/async.js'
import { interruption } from '../interruption.js'
import { addNetworkOptions, type NetworkFlags } from '../member-options.js'
import { visit } from '../operator/open.js'
import { endProcess, onOutputError } from '../output.js'

export interface BusFlags extends NetworkFlags {
  readonly bus: string
}

export const addBusOptions = (command: Command): Command =>
  addNetworkOptions(command.option('--bus <name>', 'name of the bus', 'bus'))

export const JOINS_WITHOUT_VOTE = 'The command joins a running group without a vote. It never creates a group.'

export interface BusVisit {
  readonly group: Group
  readonly bus: TopicBus
  /** Aborts at a signal, or when standard output fails. Its reason says which. */
  readonly stopped: AbortSignal
  /** How much of the command's time is left after the join. */
  readonly leftMs: number
}

/**
 * Joins the group, runs `use` and leaves.
 * @param timeoutMs  limits the join
 */
export async function withBus<T>(
  name: string,
  flags: BusFlags,
  timeoutMs: number,
  use: (visit: BusVisit) => Promise<T>,
): Promise<T> {
  const startMs = performance.now()
  const stop = new AbortController()
  const interrupted = interruption()
  onAbort(interrupted, () => stop.abort(interrupted.reason))
  onOutputError(error => stop.abort(error))
  const late = (): void =>
    stop.abort(new TuttiError('ERR_TUTTI_ABORTED', `could not join the group ${name} within ${timeoutMs / 1_000} s`))
  const timer = timeoutMs < 2 ** 31 ? setTimeout(late, timeoutMs) : undefined
  // No server will ever admit this member, so waiting cannot help.
  const onWarning = ({ code }: NodeJS.ErrnoException): void =>
    void (code === 'TUTTI_BYZANTINE_MISMATCH' && stop.abort(byzantine(name)))
  process.on('warning', onWarning)
  let group: Group | undefined
  try {
    group = await visit(name, flags, stop.signal).finally(() => {
      clearTimeout(timer)
      process.off('warning', onWarning)
    })
    const leftMs = Math.max(1, Math.round(timeoutMs - (performance.now() - startMs)))
    return await use({ group, bus: new TopicBus(group, flags.bus), stopped: stop.signal, leftMs })
  } catch (error) {
    throw stop.signal.reason ?? error
  } finally {
    // What the command has done stays done if the others do not confirm its departure.
    await group?.leave().catch(() => {})
    onOutputError(endProcess)
  }
}

const byzantine = (name: string): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_UNSUPPORTED',
    `${name} is a Byzantine group, which this command cannot join. Its members can use topics, but not \`from\``,
  )
