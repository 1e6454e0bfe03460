import type { Membership } from '../byzantine/agreement.js'
import { ByzantineEngine } from '../byzantine/engine.js'
import { ByzantineJournal } from '../byzantine/journal.js'
import { groupTagOf } from '../byzantine/packets.js'
import { Roster } from '../byzantine/roster.js'
import { Upgrade } from '../byzantine/upgrade.js'
import { TuttiError } from '../errors.js'
import type { Ports } from '../ports.js'
import type { CheckedOptions } from '../runtime/options.js'
import { CheckpointTransfer } from '../services/byzantine/checkpoint-transfer.js'
import { BYZANTINE_STATES_CHANNEL, ByzantineReplicas } from '../services/byzantine/replicas.js'
import type { Mode, ModeHost, ModeServices } from './mode.js'

export function rosterOf(options: CheckedOptions, { signatures, log }: Ports): Roster {
  if (signatures === undefined) throw new TuttiError('ERR_TUTTI_OPTION', 'a Byzantine group needs ports.signatures')
  const { group, messageBytesMax, state } = options
  const { checkpointBytes } = options.byzantine!
  const settings = { group, messageBytesMax, checkpointBytes, hasState: state !== undefined, hasLog: log !== undefined }
  return new Roster(signatures.fingerprints, settings)
}

/** Prepares a member of a Byzantine group, and reads its log. */
export async function openByzantineMode(options: CheckedOptions, ports: Ports): Promise<Mode> {
  const roster = rosterOf(options, ports)
  const journal = ports.log && (await ByzantineJournal.open(ports.log, roster, options.name))
  const signatures = ports.signatures!
  const upgrade = new Upgrade(roster, options.name, signatures)
  const { roundTimeoutMs, firstStart: isFirstStart, twin: isTwin } = options.byzantine!
  const membership: Membership = { roster, journal, signatures, upgrade, roundTimeoutMs, isFirstStart, isTwin }
  return {
    plainTag: groupTagOf(options.group),
    mayLie: true,
    persisted: undefined,
    newEngine: (config, nowMs) => new ByzantineEngine(config, membership, nowMs),
    start: host => startServices(membership, host),
  }
}

function startServices({ roster, journal, upgrade }: Membership, host: ModeHost): ModeServices {
  const { context, registry, events, diagnostics, disk, transferListener, logFailed } = host
  const replicas = new ByzantineReplicas(registry.channel(BYZANTINE_STATES_CHANNEL), context, roster, upgrade)
  const transfer = new CheckpointTransfer(replicas, context, events, transferListener)
  journal?.start({
    progressed: () => context.driver.poke(),
    full: isFull => disk.full(isFull),
    stalled: ms => disk.stalled(ms),
    checkpointFailed: error => diagnostics.alert(error),
    failed: logFailed,
  })
  return { transfer, replicas, trusting: undefined, close: () => journal?.close() }
}
