// An encoded result is the packed value of `reply`, or empty if there was none. If there is no value to give, it is the
// reserved byte and the packed reason.

import { messageOf, TuttiError } from '../../../base/errors.js'
import { packState, STATE, unpackState } from '../../msgpack/index.js'
import { RESERVED } from '../../msgpack/types.js'
import type { Writer } from '../../msgpack/writer.js'

/** The outcome of a confirmed change, for its caller. */
export interface ChangeResult {
  readonly value?: unknown
  readonly error?: TuttiError
}

export const NO_RESULT: Uint8Array = Buffer.alloc(0)
/** The error is not recorded, because its text may differ from member to member. */
export const FAILED: Buffer = Buffer.from([RESERVED, ...packState('failed')])
export const DROPPED: Buffer = Buffer.from([RESERVED, ...packState('dropped')])
/** Part of the protocol: every copy and every replay must drop the same results. */
export const RESULT_BYTES_MAX = 64 << 20
const NO_VALUE: ChangeResult = { value: undefined }

/**
 * Never throws: only some members encode a result, and `apply` must take the same course at all of them. The bytes last
 * until the writer is used again.
 */
export function encodeResult(writer: Writer, value: unknown): Uint8Array {
  try {
    writer.reset()
    writer.write(value, STATE)
  } catch (error) {
    writer.reset()
    writer.reserved()
    writer.primitive(messageOf(error))
  }
  return writer.view()
}

export function decodeResult(bytes: Uint8Array): ChangeResult {
  if (bytes.length === 0) return NO_VALUE
  if (bytes[0] !== RESERVED) return { value: unpackState(bytes) }
  if (FAILED.equals(bytes))
    return { error: new TuttiError('ERR_TUTTI_LISTENER', '`apply` threw for the first change with this id') }
  const problem = DROPPED.equals(bytes)
    ? `is gone, because a state keeps only the last ${RESULT_BYTES_MAX >> 20} MiB of replies`
    : `is not data: ${unpackState(bytes.subarray(1))}`
  return { error: new TuttiError('ERR_TUTTI_STATE', `the change was applied, but its reply ${problem}`) }
}

export const failedResult = (cause: unknown): ChangeResult => ({
  error: new TuttiError('ERR_TUTTI_LISTENER', `\`apply\` threw for this change: ${messageOf(cause)}`, { cause }),
})

/** The result of a retry that was skipped, because the first attempt may have been applied and then forgotten. */
export const forgottenResult = (): ChangeResult => ({
  error: new TuttiError(
    'ERR_TUTTI_FATE_UNKNOWN',
    'this member was separated from the group, and the group may no longer have the result of the change. ' +
      'The change may or may not have been applied. Check the state before you repeat it',
  ),
})
