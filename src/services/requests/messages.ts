import { encodeText, FastBuffer, reserveOutgoing } from '../../base/copies.js'
import { bytesOf } from '../../runtime/send-options.js'
import { writeU32 } from '../../wire/header.js'

export const REQUESTS_CHANNEL = 'tutti:requests'

/** The kinds of messages: a request for a channel or for a responder, one of its three answers, or its cancellation. */
export const FOR_CHANNEL = 0
export const REPLY = 1
export const NO_LISTENER = 2
export const FAILED = 3
export const FOR_RESPONDER = 4
/** The caller of a responder no longer waits. */
export const CANCEL = 5

/**
 * Before the content: the kind (1 byte), the number of the request at its caller (4), and its address (4). The address
 * is the tag of a channel, or the id of a responder.
 */
export const HEADER_BYTES = 9

/** Longest text of an error that another member receives. */
export const REASON_CHARACTERS_MAX = 1_000

/** Returns a copy of the content, with room for the header. @throws TuttiError if the content has another type */
export function frameOf(content: Uint8Array | string): Buffer {
  if (typeof content === 'string') return encodeText(content, HEADER_BYTES)
  const length = HEADER_BYTES + bytesOf(content, Number.POSITIVE_INFINITY).length
  const { buffer, used } = reserveOutgoing(length)
  const frame = new FastBuffer(buffer, used - length, length)
  frame.set(content, HEADER_BYTES)
  return frame
}

export function writeHeader(frame: Uint8Array, kind: number, id: number, address: number): void {
  frame[0] = kind
  writeU32(frame, 1, id)
  writeU32(frame, 5, address)
}
