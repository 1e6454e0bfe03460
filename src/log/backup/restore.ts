import type { Retention, Shortening } from '../../base/archive.js'
import { invariant, messageOf, TuttiError } from '../../base/errors.js'
import type { LogEntry, LogPort } from '../../base/ports.js'
import { fromHex, randomId } from '../../wire/bytes.js'
import { type AgreedView, encodeView } from '../../wire/view-codec.js'
import { endOf } from '../archive/excerpt.js'
import { isSamePosition } from '../archive/span.js'
import { withHeader } from '../checkpoint-state.js'
import { RESTORED } from '../persistent-state.js'
import { encodeRecord } from '../record.js'
import type { ReformOptions } from '../reform.js'
import { toolWriter } from '../tool-writer.js'
import { portable } from './copy.js'
import type { OpenBackup } from './reader.js'

/** The options of a group that its views, and so its logs, keep. */
export type GroupTerms = Pick<
  AgreedView,
  'servers' | 'roster' | 'quorumMin' | 'votersMax' | 'failureTimeoutMs' | 'slowMs' | 'messageBytesMax'
>

export interface RestoreSettings extends ReformOptions {
  readonly terms: GroupTerms
}

const WRITE_BYTES = 1_048_576

/** Fills an empty log from a backup, and closes it. The member that starts with it founds a new group. */
export async function restore(backup: OpenBackup, log: LogPort, settings: RestoreSettings): Promise<void> {
  let failure: Shortening | undefined
  // The member applies its own limits when it starts.
  const retention: Retention = {
    keepMs: Number.POSITIVE_INFINITY,
    keepBytes: Number.POSITIVE_INFINITY,
    isReadable: () => true,
    timeOfDay: () => settings.timeOfDayMs,
    onShortened: shortening => {
      failure ??= shortening
    },
  }
  const { write, finish } = toolWriter(log, retention)
  try {
    // As in the log of a joiner: a checkpoint is named by a record before it.
    await write([encodeRecord('cut', { index: 0 })])
    if (backup.checkpoint !== null) await log.save(1, withHeader(backup.checkpoint.header, backup.checkpoint.chunks))
    const batch: LogEntry[] = []
    let bytes = 0
    for await (const { type, body } of backup.records) {
      batch.push({ type, body: [body] })
      bytes += body.length
      if (bytes < WRITE_BYTES) continue
      await write(batch.splice(0))
      bytes = 0
    }
    const view = firstView(backup, settings)
    const incarnation = fromHex(view.members[0].incarnation)
    await write([...batch, encodeRecord('view', { view: encodeView(view), index: backup.summary.index, incarnation })])
    await restoreHistory(backup, log)
    if (failure === undefined) return
    const reason = failure.cause === 'failure' ? messageOf(failure.error) : 'the disk is full'
    throw new TuttiError('ERR_TUTTI_LOG', `The history of the backup cannot be written: ${reason}.`)
  } finally {
    await finish()
  }
}

async function restoreHistory({ history }: OpenBackup, log: LogPort): Promise<void> {
  await log.archive!.extend(async position => {
    const { value } = await history.next()
    invariant(value === undefined || isSamePosition(endOf(value), position), 'the history of a backup has no gap')
    return value
  })
  // Only its end shows that the file is whole.
  for await (const _ of history);
}

/** A view with the log's member alone, whatever its name will be. */
function firstView({ view, summary }: OpenBackup, { random, timeOfDayMs, terms }: RestoreSettings): AgreedView {
  const last = portable(view)
  const lineage = randomId(random)
  const founder = { ...last.members[0], name: RESTORED, incarnation: randomId(random), role: undefined }
  return {
    ...last,
    ...terms,
    lineage,
    // Groups with logs merge only if they have the same origin.
    origin: lineage,
    id: 1,
    tag: random() || 1,
    era: 0,
    // The group may have gone on after the backup.
    staleAt: summary.index,
    members: [{ ...founder, voter: true, state: 'held', hasLog: true }],
    tokenBase: Math.max(last.tokenBase + summary.index, Math.floor(timeOfDayMs * 1_000)),
  }
}
