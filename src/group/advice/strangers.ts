import type { Ports } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { byzantineTagOf } from '../../protocol/byzantine/transport/group-tag.js'
import type { Mismatches } from '../../protocol/seal/mismatches.js'
import { Notices, noticeOf } from '../../protocol/seal/notices.js'
import type { CheckedOptions } from '../../runtime/options.js'
import { kindOf, OK, validateHeader } from '../../wire/header.js'
import { HAS_NO_SECRET, isSealedFor, NOTICE, sealedTagOf } from '../../wire/sealed.js'

/**
 * Returns a check for dropped datagrams, which warns if their sender has this group's name, but a secret or the other
 * mode.
 */
export function watchStrangers(
  { group, byzantine }: CheckedOptions,
  { network, clock }: Ports,
  mismatches: Mismatches,
): (bytes: Uint8Array, from: Endpoint) => void {
  const otherTag = byzantine ? sealedTagOf(group) : byzantineTagOf(group)
  const otherMode = byzantine ? 'ordinary' : 'byzantine'
  const notices = new Notices(noticeOf(group, HAS_NO_SECRET), network, clock)
  return (bytes, from) => {
    if (isSealedFor(group, bytes)) {
      mismatches.report('missing', from)
      if (kindOf(bytes, 0) !== NOTICE) notices.send(from)
    } else if (validateHeader(bytes, 0, bytes.length, otherTag) === OK) mismatches.report(otherMode, from)
  }
}
