import type { LogEntry, LogPort } from '../../base/ports.js'
import { fromHex, randomId } from '../../wire/bytes.js'
import { type AgreedView, encodeView } from '../../wire/view-codec.js'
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
  'servers' | 'quorumMin' | 'votersMax' | 'failureTimeoutMs' | 'slowMs' | 'messageBytesMax'
>

export interface RestoreSettings extends ReformOptions {
  readonly terms: GroupTerms
}

const WRITE_BYTES = 1_048_576

/** Fills an empty log from a backup, and closes it. The member that starts with it founds a new group. */
export async function restore(backup: OpenBackup, log: LogPort, settings: RestoreSettings): Promise<void> {
  const { write, finish } = toolWriter(log)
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
  } finally {
    await finish()
  }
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
