import { optionError } from '../base/errors.js'
import type { LogPort, Ports } from '../base/ports.js'
import { isDamage, withoutRemedy } from '../log/disk.js'
import { CHECK_RUN_BYTES } from '../protocol/byzantine/block.js'
import type { ByzantineSetup } from '../protocol/byzantine/consensus/agreement.js'
import { ByzantineEngine } from '../protocol/byzantine/engine.js'
import { removal } from '../protocol/byzantine/epochs/handover.js'
import { Upgrade } from '../protocol/byzantine/epochs/upgrade.js'
import { Roster } from '../protocol/byzantine/roster.js'
import { newestKnownRoster, unhealed } from '../protocol/byzantine/storage/damaged-log.js'
import { ByzantineJournal } from '../protocol/byzantine/storage/journal.js'
import type { Ledger } from '../protocol/byzantine/storage/ledger.js'
import { SnapshotStore } from '../protocol/byzantine/storage/snapshot-store.js'
import { byzantineTagOf } from '../protocol/byzantine/transport/group-tag.js'
import type { CheckedOptions } from '../runtime/options.js'
import { CheckpointTransfer } from '../services/byzantine/checkpoint-transfer.js'
import { MEMBERS_CHANNEL, Reconfigurer } from '../services/byzantine/reconfigurer.js'
import { BYZANTINE_STATES_CHANNEL, ByzantineReplicas } from '../services/byzantine/replicas.js'
import { CheckpointRetry } from '../services/checkpoint/retry.js'
import { LogWarnings } from '../services/checkpoint/warnings.js'
import {
  HEALING_WAIT_MS_MAX,
  RESCUE_PLAN,
  warnOfDamagedLog,
  warnOfReplacement,
  warnOfRescue,
} from '../services/log-healer.js'
import type { Mode, ModeHost, ModeServices } from './mode.js'

export function rosterOf(options: CheckedOptions, { signatures, log }: Ports): Roster {
  if (signatures === undefined) throw optionError('a Byzantine group needs ports.signatures')
  const { group, messageBytesMax, state } = options
  const { checkpointBytes } = options.byzantine!
  const settings = { group, messageBytesMax, checkpointBytes, hasState: state !== undefined, hasLog: log !== undefined }
  return new Roster(signatures, settings)
}

/** Prepares a member of a Byzantine group, and reads its log. */
export async function openByzantineMode(options: CheckedOptions, ports: Ports): Promise<Mode> {
  const listed = rosterOf(options, ports)
  const journal = ports.log && (await openJournal(ports.log, listed, options.name))
  const roster = journal === undefined ? listed : rosterIn(journal.ledger, listed, options.name)
  const { signatures } = roster
  const { roundTimeoutMs, firstStart, twin: isTwin } = options.byzantine!
  const snapshots = journal?.snapshots ?? new SnapshotStore()
  const membership: ByzantineSetup = {
    roster,
    listed: journal?.damage === undefined ? listed : roster,
    journal,
    signatures,
    upgrade: new Upgrade(),
    snapshots,
    roundTimeoutMs,
    isFirstStart: firstStart && journal?.damage === undefined,
    isTwin,
  }
  return {
    plainTag: byzantineTagOf(options.group),
    channelBytes: CHECK_RUN_BYTES,
    mayLie: true,
    persisted: undefined,
    newEngine: (config, nowMs) => new ByzantineEngine(config, membership, nowMs),
    start: host => startServices(membership, host),
  }
}

async function openJournal(log: LogPort, listed: Roster, name: string): Promise<ByzantineJournal> {
  try {
    return await ByzantineJournal.open(log, listed, name)
  } catch (error) {
    if (!isDamage(error) || log.renew === undefined) throw error
    const roster = await newestKnownRoster(log, listed)
    if (!roster.keeps(listed, name)) throw removal(listed.settings.group)
    return ByzantineJournal.damaged(log, error, roster, name)
  }
}

/** Returns the last roster in the log that lists this member with its key. */
function rosterIn({ roster, previous, position }: Ledger, listed: Roster, name: string): Roster {
  const own = [roster, previous].find(each => each?.keeps(listed, name))
  if (own !== undefined) return own
  if (position.successions.some(({ roster }) => roster === listed.digest)) throw removal(listed.settings.group)
  const problem =
    `the log was last written while ${name} had another key. ` +
    'Restore that key, or start with the new key and an empty log.dir'
  throw optionError(problem)
}

function startServices(membership: ByzantineSetup, host: ModeHost): ModeServices {
  const { listed, journal } = membership
  const { context, registry, events, disk, transferListener, onLogError } = host
  const genesis = journal?.ledger.genesis ?? listed
  const channel = registry.channel(BYZANTINE_STATES_CHANNEL)
  const replicas = new ByzantineReplicas(channel, context, genesis, membership, host.memory)
  const reconfigurer = registry.register(MEMBERS_CHANNEL, channel => new Reconfigurer(channel, context, listed))
  const transfer = new CheckpointTransfer(replicas, context, events, transferListener)
  const warnings = new LogWarnings(context.options)
  const retry = new CheckpointRetry(context.driver, () => journal!.retrySave())
  journal?.start({
    onProgress: () => context.driver.wake(),
    full: isFull => disk.onFull(isFull),
    stalled: ms => disk.onStall(ms),
    onCheckpointFailed: (error, bytes) => {
      warnings.onCheckpointFailed(error)
      retry.onFailure(bytes)
    },
    onCheckpointSucceeded: () => {
      warnings.onCheckpointSucceeded()
      retry.onSuccess()
    },
    onDamagedLogInTheWay: outcome => warnOfDamagedLog(context.reporter, outcome),
    onReplaced: aside => {
      warnOfReplacement(context.reporter, aside)
      disk.onCondition('sound')
    },
    onLost: ({ message }) => {
      context.reporter.warn('TUTTI_LOG_DAMAGED', `${withoutRemedy(message)} ${RESCUE_PLAN}`)
      disk.onCondition('lost')
    },
    onRewritten: () => {
      warnOfRescue(context.reporter)
      disk.onCondition('sound')
    },
    failed: onLogError,
  })
  if (journal !== undefined) reportDamage(journal, listed, host)
  const close = (): Promise<void> | undefined => {
    replicas.memory.stop?.()
    return journal?.close()
  }
  return { transfer, replicas, reconfigurer, crashTolerant: undefined, parts: [], close }
}

function reportDamage(journal: ByzantineJournal, roster: Roster, { context, disk, onLogError }: ModeHost): void {
  const { damage, spareDamage } = journal
  const warn = ({ message }: Error, plan: string): void =>
    context.reporter.warn('TUTTI_LOG_DAMAGED', `${withoutRemedy(message)} ${plan}`)
  if (spareDamage !== undefined) warn(spareDamage, 'This member continues from the newer checkpoint. Check the disk.')
  if (damage === undefined) return
  warn(damage, `This member replaces its log as soon as ${roster.quorum} other members are running and can vote.`)
  disk.onCondition('retired')
  context.driver.after(HEALING_WAIT_MS_MAX, () => {
    if (journal.damage !== undefined && !journal.isReplacing) onLogError(unhealed(damage, roster))
  })
}
