// Rule B27 is defined in docs/internals/byzantine.md.

import { attempt, TuttiError } from '../../../base/errors.js'
import type { LogPort, LogRemains } from '../../../base/ports.js'
import { withoutRemedy } from '../../../log/disk.js'
import { RECORD_TYPES } from '../../../log/record.js'
import { JOURNAL_RECORD, type Succession } from '../messages.js'
import { FIRST_EPOCH, type Roster } from '../roster.js'
import { batchDigest } from '../statements.js'
import { lineageOf, readCheckpoint } from './ledger.js'

/** B27: the roster in the options, unless what is left of the log shows that the group has replaced it. */
export async function newestKnownRoster(log: LogPort, listed: Roster): Promise<Roster> {
  const successions: Succession[] = []
  for await (const remains of log.remains?.() ?? []) {
    if ('firstChunk' in remains) {
      successions.push(...(attempt(() => readCheckpoint(remains.firstChunk))?.position.successions ?? []))
      continue
    }
    for (const { type, body } of remains.records) {
      const record = type === RECORD_TYPES.byzantine ? JOURNAL_RECORD.decode(body) : null
      const decided = record?.decision?.batch.succession
      successions.push(...(decided ? [decided] : (record?.opening?.successions ?? [])))
    }
  }
  if (!successions.some(({ roster }) => roster === listed.digest)) return listed
  const [last] = successions.sort((a, b) => b.epoch.number - a.epoch.number)
  return listed.with(last.members, FIRST_EPOCH)
}

/** The lineages in a part of a damaged log. A checkpoint and an opening name one, and the first batch decides one. */
export function lineagesIn(remains: LogRemains): string[] {
  if ('firstChunk' in remains) return attempt(() => [readCheckpoint(remains.firstChunk).position.lineage]) ?? []
  return remains.records.flatMap(({ type, body }) => {
    const record = type === RECORD_TYPES.byzantine ? JOURNAL_RECORD.decode(body) : null
    const batch = record?.decision?.batch
    return batch?.height === 1 ? lineageOf(batchDigest(batch)) : (record?.opening?.lineage ?? [])
  })
}

/** The error of a member whose log stays damaged. */
export const unhealed = ({ message, cause }: TuttiError, { quorum }: Roster): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_LOG_CORRUPT',
    `${withoutRemedy(message)} The member replaces this log by itself if it starts while ${quorum} other members ` +
      'are running and can vote. If too few logs are intact for that, start a new group from an intact log with ' +
      '`tutti backup --log` and `tutti restore`.',
    { cause },
  )
