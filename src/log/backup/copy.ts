import type { Excerpt, Position } from '../../base/archive.js'
import { TuttiError } from '../../base/errors.js'
import type { LogEntry } from '../../base/ports.js'
import { tutti } from '../../wire/generated/control.js'
import { type AgreedView, encodeView } from '../../wire/view-codec.js'
import { encodeExcerpt, startOf } from '../archive/excerpt.js'
import { lastState } from '../checkpoint-state.js'
import { history } from '../history.js'
import type { LogReader } from '../log-reader.js'
import type { LoggedView, PersistentState } from '../persistent-state.js'
import { encodeRecord, RECORD_TYPES } from '../record.js'
import { CHECKPOINT_PART, EXCERPT, encodeBackup, HEADER } from './format.js'

export interface CopySource {
  readonly group: string
  readonly log: LogReader
  /** A running member keeps changing this. Its log must not be trimmed or cut until the copy ends. */
  readonly persisted: PersistentState
  readonly timeOfDayMs: number
  /** Resolves when all records that `persisted` has taken so far can be read. */
  whenReadable?(): Promise<void>
  /** See `LogArchive.before`. Without it, the backup has no history. The log may be trimmed from the first call on. */
  readonly before?: ((position: Position) => Promise<Excerpt | undefined>) | undefined
  /**
   * The member is about to remove the messages above `after`. With `beginsAfter`, only the messages above that are
   * copied.
   */
  readonly removal?: { readonly after: number; readonly beginsAfter: number | undefined }
}

/**
 * The bytes of a backup: the last checkpoint of a log, the views and messages since then, and the earlier history from
 * its newest part to its oldest. Nothing that belongs to the log's own member is copied, such as its votes.
 */
export const copyLog = (source: CopySource): AsyncGenerator<Uint8Array> =>
  encodeBackup(entriesOf(source), source.before ? 2 : 1)

async function* entriesOf(source: CopySource): AsyncGenerator<LogEntry> {
  const { group, log, persisted, timeOfDayMs, whenReadable, removal, before } = source
  const checkpoint = removal?.beginsAfter === undefined ? await lastState(log, persisted) : undefined
  const after = checkpoint === undefined ? (removal?.beginsAfter ?? 0) : checkpoint.states.index - checkpoint.states.lag
  const { index, checkpointIndex, validViews } = persisted
  const first = validViews.findLastIndex(view => view.index <= after)
  if (index === 0) throw new TuttiError('ERR_TUTTI_STATE', `The log of ${group} has no messages to back up.`)
  if (first < 0 || index < checkpointIndex)
    throw new TuttiError('ERR_TUTTI_STATE', 'The member has not received all of the log yet: back up another one.')
  const views = validViews.slice(first)
  await whenReadable?.()

  const view = encodeView(portable(views.at(-1)!.view))
  const header = { group, takenAt: timeOfDayMs, index, view, checkpoint: checkpoint?.states }
  const removed = { removedAfter: removal?.after, beginsAfter: removal?.beginsAfter }
  yield { type: HEADER, body: [tutti.BackupHeader.encode({ ...header, ...removed }).finish()] }
  for await (const chunk of checkpoint?.chunks ?? []) yield { type: CHECKPOINT_PART, body: [chunk] }

  // The views come from memory, because the record of the first one may be gone.
  let position = after
  let start: Position = { tag: views[0].view.tag, index: after }
  const reading = { hasTimes: before !== undefined }
  for await (const entries of position < index ? history(log, persisted, views[0].number, Infinity, reading) : []) {
    for (const { record, messages } of entries) {
      if (position === index) break
      if (record.type === RECORD_TYPES.time && position > after) yield { type: record.type, body: [record.body] }
      if (messages === undefined || messages.last <= position) continue
      if (position === after) start = { ...start, index: messages.index - 1 }
      while (views.length > 0 && views[0].number < record.number) yield viewEntry(views.shift()!)
      yield { type: record.type, body: [record.body] }
      position = messages.last
    }
    if (position === index) break
  }
  yield* views.map(viewEntry)

  for (let excerpt = await before?.(start); excerpt !== undefined; excerpt = await before!(startOf(excerpt)))
    yield { type: EXCERPT, body: [encodeExcerpt(excerpt)] }
}

const viewEntry = ({ view, index }: LoggedView): LogEntry =>
  encodeRecord('view', { view: encodeView(portable(view)), index })

/**
 * The parts of a view that mean something in another group. They are named one by one, so that nothing about the old
 * group's quorums is copied.
 */
export function portable(view: AgreedView): AgreedView {
  const { lineage, origin, id, tag, members, primary, forks, era, tokenBase, features, packetBytes } = view
  const { failureTimeoutMs, slowMs, continues, logged, checkBodies, messageBytesMax } = view
  const { quorumMin, votersMax, servers, roster, hasMessages, staleAt } = view
  return {
    ...{ lineage, origin, id, tag, primary, forks, era, tokenBase, features, packetBytes },
    ...{ failureTimeoutMs, slowMs, continues, logged, checkBodies, messageBytesMax },
    ...{ quorumMin, votersMax, servers, roster, hasMessages, staleAt },
    members: members.map(
      ({ name, incarnation, endpoint, voter, role, state, hasLog, receiveBufferBytes, packetBytes }) => ({
        ...{ name, incarnation, endpoint, voter, role, state, hasLog, receiveBufferBytes, packetBytes },
        provider: null,
      }),
    ),
    replaced: [],
    expect: 0,
  }
}
