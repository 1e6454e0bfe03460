// Trust begins with the keys that the operator names, and runs backwards. Their owners have signed the last decision,
// each batch has the digest of the one before, and the last batch of an epoch has the digest of that epoch's roster.
//
// Rule B44 is defined in docs/internals/byzantine.md.

import { TuttiError } from '../../../base/errors.js'
import type { SignaturePort } from '../../../base/ports.js'
import { concerns } from '../../../protocol/byzantine/epochs/succession.js'
import type { BackupHeader, Certified } from '../../../protocol/byzantine/messages.js'
import { type AgreedSettings, FIRST_EPOCH, isSameList, Roster } from '../../../protocol/byzantine/roster.js'
import { StatementSigner } from '../../../protocol/byzantine/statements.js'
import { proves } from '../../../protocol/byzantine/storage/checkpoint-proof.js'
import { Ledger } from '../../../protocol/byzantine/storage/ledger.js'
import type { Archive } from './archive.js'
import { SnapshotHolders } from './snapshot-holders.js'

/** An archive whose signatures are valid. It has only the snapshots for which the group has vouched. */
export interface Audited extends Archive {
  /** The ledger after the last decision. */
  readonly ledger: Ledger
  /** The digest of its checkpoint, if no signatures vouch for the state in it. */
  readonly unprovenCheckpoint: string | undefined
}

export const settingsOf = (
  {
    messageBytesMax,
    checkpointBytes,
    hasState,
  }: Pick<BackupHeader, 'messageBytesMax' | 'checkpointBytes' | 'hasState'>,
  group: string,
): AgreedSettings => ({ group, messageBytesMax, checkpointBytes, hasState, hasLog: true })

/**
 * @param trusted  has the keys of the members that have signed the last decision
 * @param source  such as "The log in DIR", for messages
 * @throws TuttiError  ERR_TUTTI_LOG_CORRUPT if the archive was altered, ERR_TUTTI_MEMBERS if others have signed it
 */
export function audit(archive: Archive, trusted: SignaturePort, source: string): Audited {
  const { header, checkpoint, decisions, blocks } = archive
  const listed = new Roster(trusted, settingsOf(header, header.genesisGroup))
  const ledger = new Ledger(listed.with(header.genesisMembers, FIRST_EPOCH))
  const holders = new SnapshotHolders()
  let signers: Roster | undefined
  if (checkpoint !== undefined) {
    ledger.install(checkpoint)
    if (header.proof !== undefined) {
      if (!proves(header.proof, checkpoint, ledger.roster))
        throw altered(source, 'its checkpoint is not the one that the members have signed')
      signers = ledger.roster
    }
    if (!holders.begin(checkpoint, ledger.roster)) throw altered(source, 'its checkpoint is malformed')
  }
  for (const decision of decisions) {
    const { roster } = ledger
    const { claims, succession } = decision.batch
    const flaw = flawOf(decision, ledger, blocks)
    if (flaw !== undefined) throw altered(source, `the batch at height ${ledger.height} ${flaw}`)
    holders.take(
      ledger.append(
        decision,
        claims.map(({ digest }) => blocks.get(digest)!),
      ),
      roster,
    )
    signers = succession?.restoration === undefined ? roster : undefined
  }
  if (signers === undefined)
    throw new TuttiError('ERR_TUTTI_STATE', `${source} does not end with a signed decision. Use another one.`)
  // B44
  if (!isSameList(signers.members, listed.members)) {
    const remedy = 'Pass the public keys that the members had then. If these are the right ones, it is forged.'
    throw new TuttiError(
      'ERR_TUTTI_MEMBERS',
      `${source} ends with signatures by other keys, of ${signers.names.join(', ')}. ${remedy}`,
    )
  }
  if (header.group !== ledger.roster.settings.group) throw altered(source, 'it names another group')
  const snapshots = archive.snapshots.filter(snapshot => holders.vouchFor(snapshot))
  return { ...archive, snapshots, ledger, unprovenCheckpoint: header.proof ? undefined : checkpoint?.digest }
}

/** B44: why the decision cannot be the ledger's next one. */
function flawOf(
  decision: Certified,
  { height, position, roster }: Ledger,
  blocks: Archive['blocks'],
): string | undefined {
  const { batch } = decision
  const { succession } = batch
  if (batch.height !== height) return 'is missing'
  if (height > 1 && batch.previous !== position.digest) return 'does not follow the one before'
  if (!batch.claims.every(({ digest }) => blocks.has(digest))) return 'lacks its messages'
  if (succession !== undefined && !concerns(succession, roster, position.lineage)) return 'ends another epoch'
  // The signatures of the restored group vouch for this batch.
  if (succession?.restoration !== undefined) return undefined
  const signing = new StatementSigner(roster, -1, roster.signatures, position.lineage)
  return signing.certifies(decision, true) ? undefined : 'has no valid certificate'
}

export const altered = (source: string, how: string): TuttiError =>
  new TuttiError('ERR_TUTTI_LOG_CORRUPT', `${source} was altered: ${how}. Use another one.`)
