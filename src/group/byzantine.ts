import type { Membership } from '../byzantine/agreement.js'
import { ByzantineJournal } from '../byzantine/journal.js'
import { Roster } from '../byzantine/roster.js'
import { TuttiError } from '../errors.js'
import type { Ports } from '../ports.js'
import type { CheckedOptions } from '../runtime/options.js'

/** Prepares a member of a Byzantine group, and reads its log. */
export async function openMembership(options: CheckedOptions, { signatures, log }: Ports): Promise<Membership> {
  if (signatures === undefined) throw new TuttiError('ERR_TUTTI_OPTION', 'a Byzantine group needs ports.signatures')
  const { group, messageBytesMax, state } = options
  const { checkpointBytes, roundTimeoutMs } = options.byzantine!
  const settings = { group, messageBytesMax, checkpointBytes, hasState: state !== undefined, hasLog: log !== undefined }
  const roster = new Roster(signatures.fingerprints, settings)
  return { roster, signatures, roundTimeoutMs, journal: log && (await ByzantineJournal.open(log, roster)) }
}
