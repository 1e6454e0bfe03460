import type { Membership } from '../byzantine/agreement.js'
import { ByzantineJournal } from '../byzantine/journal.js'
import { Roster } from '../byzantine/roster.js'
import { TuttiError } from '../errors.js'
import type { Ports } from '../ports.js'
import type { CheckedOptions } from '../runtime/options.js'

export function rosterOf(options: CheckedOptions, { signatures, log }: Ports): Roster {
  if (signatures === undefined) throw new TuttiError('ERR_TUTTI_OPTION', 'a Byzantine group needs ports.signatures')
  const { group, messageBytesMax, state } = options
  const { checkpointBytes } = options.byzantine!
  const settings = { group, messageBytesMax, checkpointBytes, hasState: state !== undefined, hasLog: log !== undefined }
  return new Roster(signatures.fingerprints, settings)
}

/** Prepares a member of a Byzantine group, and reads its log. */
export async function openMembership(options: CheckedOptions, ports: Ports): Promise<Membership> {
  const roster = rosterOf(options, ports)
  const journal = ports.log && (await ByzantineJournal.open(ports.log, roster, options.name))
  return { roster, journal, signatures: ports.signatures!, roundTimeoutMs: options.byzantine!.roundTimeoutMs }
}
