import { groupTagOf as byzantineTagOf } from '../byzantine/packets.js'
import type { Mismatches } from '../mismatches.js'
import type { CheckedOptions } from '../runtime/options.js'
import type { Endpoint } from '../types.js'
import { judge, OK } from '../wire/header.js'
import { isSealedFor, sealedTagOf } from '../wire/sealed.js'

/** Returns a check for dropped datagrams, which warns if their sender has this group's name, but a secret or the other mode. */
export function watchStrangers(
  { group, byzantine }: CheckedOptions,
  mismatches: Mismatches,
): (bytes: Uint8Array, from: Endpoint) => void {
  const otherTag = byzantine ? sealedTagOf(group) : byzantineTagOf(group)
  const otherMode = byzantine ? 'ordinary' : 'byzantine'
  return (bytes, from) => {
    if (isSealedFor(group, bytes)) mismatches.report('missing', from)
    else if (judge(bytes, 0, bytes.length, otherTag) === OK) mismatches.report(otherMode, from)
  }
}
