// Only an application can compute its state. So a restored log has the old checkpoint and decisions, and then a batch
// that ends their epoch. Each new member replays them, and makes the first checkpoint of the new group.
//
// Rules such as B42 are defined in docs/internals/byzantine.md.

import { optionError, TuttiError } from '../../../base/errors.js'
import type { LogEntry, LogPort } from '../../../base/ports.js'
import { RECORD_TYPES } from '../../../log/record.js'
import { toolWriter } from '../../../log/tool-writer.js'
import {
  type Certified,
  JOURNAL_RECORD,
  type JournalRecord,
  type ListedMember,
} from '../../../protocol/byzantine/messages.js'
import { digestOf } from '../../../protocol/byzantine/roster.js'
import { batchDigest } from '../../../protocol/byzantine/statements.js'
import { chunksOf } from '../../../protocol/byzantine/storage/journal.js'
import { settingsDigest } from '../../../protocol/byzantine/storage/log-owner.js'
import { blockEntries, partsOf } from './archive.js'
import { type Audited, settingsOf } from './audit.js'

/** The same at all members of the new group. */
export interface NewGroup {
  readonly group: string
  /** By rank. */
  readonly members: readonly ListedMember[]
  /** Tells this restore from another one of the same backup. */
  readonly label: string
}

/**
 * B43.
 * @param trusted  the digest that the operator vouches for
 * @throws TuttiError unless somebody vouches for the checkpoint
 */
export function checkTrust(
  { unprovenCheckpoint, checkpoint }: Audited,
  trusted: string | undefined,
  source: string,
): void {
  if (trusted !== undefined && trusted !== checkpoint?.digest)
    throw new TuttiError('ERR_TUTTI_LOG_CORRUPT', `${source} does not have the checkpoint ${trusted}. Use another one.`)
  if (unprovenCheckpoint === undefined || trusted !== undefined) return
  const problem = `${source} has a checkpoint without signatures, so an altered state would go unnoticed.`
  const remedy = `If you trust the member's disk, pass --trust-checkpoint with the digest that \`tutti backup\` has printed. This file's is ${unprovenCheckpoint}.`
  throw optionError(`${problem} ${remedy}`)
}

/** Fills the empty log of the member `name`, and closes it. Returns the lineage of the new group. */
export async function restoreArchive(archive: Audited, log: LogPort, next: NewGroup, name: string): Promise<string> {
  const { header, checkpoint, decisions, blocks, snapshots } = archive
  const { genesisMembers, genesisGroup } = header
  const mark = { roster: settingsDigest(settingsOf(header, next.group)), owner: 0, genesisMembers, genesisGroup }
  const author = next.members.find(member => member.name === name)
  // B46: the log gets no voter record, because this member may have voted after an earlier restore.
  const record = (fields: Partial<JournalRecord>): LogEntry => ({
    type: RECORD_TYPES.byzantine,
    body: [JOURNAL_RECORD.encode({ ...mark, author, voter: null, decision: null, snapshot: null, ...fields })],
  })
  const last = lastDecision(archive, next)
  const { write, finish } = toolWriter(log)
  try {
    await write([record({ proof: header.proof })])
    if (checkpoint !== undefined) await log.save(1, chunksOf(checkpoint.bytes))
    for (const snapshot of snapshots.flatMap(partsOf)) await write([record({ snapshot })])
    for (const decision of [...decisions, last]) await write([...blockEntries(decision, blocks), record({ decision })])
  } finally {
    await finish()
  }
  return batchDigest(last.batch).slice(0, 16)
}

/** B42: its digest depends on the whole history, and is part of all that the new group signs. */
function lastDecision({ ledger, checkpoint }: Audited, { group, members, label }: NewGroup): Certified {
  const { height, position, roster } = ledger
  const restoration = { group, source: digestOf(`${checkpoint?.digest ?? ''} ${label}`) }
  const succession = {
    roster: roster.digest,
    epoch: roster.epoch,
    lineage: position.lineage,
    members,
    approvals: [],
    restoration,
  }
  return {
    batch: { height, previous: position.digest, author: 0, claims: [], succession },
    certificate: { round: 0, votes: [] },
  }
}
