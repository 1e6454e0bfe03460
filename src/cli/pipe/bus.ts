import type { Command } from 'commander'
import type { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { atLeast } from '../member-options.js'

/** The command-line options of the bus, which topics and requests share. */
export interface PipeBusFlags {
  readonly bus?: string
  readonly queue?: boolean
  readonly openRequestsMax?: number
}

export function addBusOptions(command: Command): void {
  command
    .option('--bus <name>', 'name of the bus for topics and their requests (default: bus)')
    .option('--queue', 'without a quorum, `publish` and `clear` succeed at once, and the message waits in memory')
    .option('--no-queue', 'without a quorum, `publish` and `clear` wait (default)')
    .option(
      '--open-requests-max <n>',
      'how many requests to topics may be open at each responder, or Infinity (default: 256)',
      text => (text === 'Infinity' ? Number.POSITIVE_INFINITY : atLeast(1)(text)),
    )
}

export const openBus = (group: Group, { bus, queue, openRequestsMax }: PipeBusFlags): TopicBus =>
  new TopicBus(group, bus, { queue, openRequestsMax })
