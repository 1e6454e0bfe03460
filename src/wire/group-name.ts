import { createHash } from 'node:crypto'
import { hash32 } from './checksum.js'
import type { Control, ControlBody } from './control-codec.js'

/**
 * A packet names its group by a 32-bit *group tag*, which two names can share. So the frames that lead into a view, or
 * that come from an operator, carry a second hash, the *name check*. All other packets have the random tag of a view.
 */

/** The field's tag and value. */
export const NAME_CHECK_BYTES = 5

export const groupTagFor = (group: string): number => hash32(new TextEncoder().encode(group))

/** Never 0, which stands for none: a process that is too old to send one must still get its refusal. */
export const nameCheckFor = (group: string): number => createHash('sha256').update(group).digest().readUInt32BE() || 1

export function withNameCheck(body: ControlBody, nameCheck: number): ControlBody {
  const precedesView = body.join ?? body.hail ?? body.revive ?? body.survey ?? body.instruct
  return precedesView ? { nameCheck, ...body } : body
}

export const isOfOtherGroup = (frame: Control, nameCheck: number): boolean =>
  frame.nameCheck !== 0 && frame.nameCheck !== nameCheck
